"""The Python step of chain.c."""

import base64

import muster


def edit(fields, call):
    assert base64.b64decode(fields["PHOTO"][0]) == bytes(range(256))
    assert fields["NAME"] == ["Zoë", "Go"] and fields["RATE"] == 0.1
    fields["NAME"].append("Python")
    fields["ACCOUNT"] = [fields["ACCOUNT"], str(2**63 - 1)]
    call.call("RECORD", fields)
    return "edited"


muster.serve({"python": edit, "python-jobs": lambda sealed, call: call.call("RECORD", sealed)})
