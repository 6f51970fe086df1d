/* The client of accepted_work.ts. Usage: caller MODE SERVICE TEXT */
#define _POSIX_C_SOURCE 200809L
#include "check.h"

#include <unistd.h>

int main(int argc, char **argv) {
    CHECK(argc == 4);
    const char *mode = argv[1], *service = argv[2];
    char *data = tpalloc("STRING", NULL, 100);
    long length;
    int count = 0;
    strcpy(data, argv[3]);
    if (SAME(mode, "flood")) {
        while (count < 100) {
            sprintf(data, "%s %d", argv[3], count++);
            CHECK(tpacall(service, data, 0, TPNOREPLY) == 0);
        }
        _exit(0);
    } else if (SAME(mode, "fill")) {
        while (tpacall(service, data, 0, TPNOREPLY | TPNOBLOCK) == 0) CHECK(++count < 1000);
        CHECK(tperrno == TPEBLOCK && tpsblktime(500, TPBLK_ALL | TPBLK_MILLISECOND) == 0);
        while (tpacall(service, data, 0, TPNOREPLY) == 0) CHECK(++count < 1000);
        CHECK(tperrno == TPETIME);
        printf("%d\n", count);
    } else if (SAME(mode, "order")) {
        /* Three asynchronous calls, then enough synchronous ones to return to the direct path. */
        for (; count < 300; count++) {
            char *reply = NULL;
            long flags = count % 12 < 6 ? 0 : TPNOREPLY;
            sprintf(data, "%d", count);
            if (count % 6 < 3) CHECK(tpacall(service, data, 0, flags) >= 0);
            else CHECK(tpcall(service, data, 0, &reply, &length, 0) == 0);
            tpfree(reply);
        }
    } else if (SAME(mode, "timeout")) {
        CHECK(tpinit(NULL) == 0 && tpsblktime(200, TPBLK_NEXT | TPBLK_MILLISECOND) == 0);
        FAILS(tpcall(service, data, 0, &data, &length, 0), TPETIME);
    } else {
        while (count++ < 20) {
            int cd = tpacall(service, data, 0, 0);
            CHECK(cd > 0 && (SAME(mode, "leave") || tpcancel(cd) == 0));
        }
    }
    tpfree(data);
    return tpterm();
}
