/* An XATMI server that answers with the buffer. Its argument names the service. */
#include <atmi.h>

static void reflect(TPSVCINFO *request) { tpreturn(TPSUCCESS, 0, request->data, request->len, 0); }

int tpsvrinit(int count, char **arguments) {
    return count == 2 ? tpadvertise(arguments[1], reflect) : -1;
}
