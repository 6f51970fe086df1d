"""Charges customers' accounts in PostgreSQL."""

import os
from typing import Any, Dict

from psycopg_pool import ConnectionPool

import muster

app = muster.Services()
pool = ConnectionPool(os.environ["PAYMENTS_URL"], min_size=1, max_size=8)


@app.service
def charge(body: Dict[str, Any], call: muster.Call) -> None:
    db = call.enlist("payments", pool.getconn, pool.putconn)
    charged = db.execute(
        "update account set balance = balance - %(amount)s"
        " where customer = %(customer)s and %(amount)s between 0 and balance",
        body,
    )
    if charged.rowcount == 0:
        raise muster.ClusterError("DECLINED", f"{body['customer']} cannot pay {body['amount']}")


with pool:
    muster.serve(app, transactional=True)
