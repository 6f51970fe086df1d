/* What depends on XATMI_VENDOR. With the argument "buffers" it prints results. Otherwise it is a
 * server, with its own tpsvrinit and tpsvrdone or the default ones. */
#include "check.h"

#include <tx.h>
#include <ubf.h>

#include "account.h"
#include "fields.fd.h"

static char text[500];

static void print_fields(UBFH *fields) {
    CHECK(tpubftojson(fields, text, sizeof text) == 0);
    puts(text);
}

static void old_habits(void) {
    strcpy(text, "COPIED=a=b");
    CHECK(tuxputenv(text) == 0);
    strcpy(text, "COPIED");
    CHECK(SAME(tuxgetenv(text), "a=b") && tuxputenv(text) == 0 && !tuxgetenv(text));
    CHECK(tpsprio(101, 0) == (SAME(tuxgetenv("XATMI_VENDOR"), "endurox") ? -1 : 0));

    const FLDID32 old_string = FLD_STRING << 13 | 101, old_long = FLD_LONG << 13 | 102;
    FBFR32 *narrow = (FBFR32 *)tpalloc("FML", NULL, 0), *wide = Falloc32(9, 99);
    FIELD_FAILS(CFadd32(narrow, old_long, "70000", 0, FLD_STRING), FBADFLD);
    FIELD_FAILS(Fadd32(narrow, old_string, "hello", 0), FBADFLD);
    FIELD_FAILS(Fget32(narrow, old_string, 0, text, NULL), FBADFLD);
    FIELD_FAILS(CFadd32(wide, old_string, "hello", 0, FLD_STRING), FBADFLD);
    FIELD_FAILS(CFadd32(wide, old_string, " - hello", 0, FLD_STRING), FBADFLD);
    FIELD_FAILS(CFchg32(wide, old_string, 0, "hello", 5, FLD_CARRAY), FBADFLD);
    FIELD_FAILS(Fadds32(wide, FLD_CHAR << 13 | 103, "hello"), FBADFLD);
    CHECK(Fadds32(wide, old_string, "12") == 0 && Fadds32(narrow, COUNT, "12") == 0);
    tpfree((char *)narrow);
    Ffree32(wide);
}

static void buffers(void) {
    old_habits();
    UBFH *fields = (UBFH *)tpalloc("UBF", NULL, 0);
    CHECK(Badds(fields, RATE, "20.2") == 0 && Badds(fields, RATE, "1234.56") == 0);
    printf("%s %s\n", Ffinds32(fields, RATE, 0), Bfinds(fields, RATE, 1));
    BFLDID ids[] = {RATE, NAME, BBADFLDID};
    CHECK(Bdelete(fields, ids) == 0);
    puts(Bdelete(fields, ids) == 0 ? "deleted" : Berror == BNOTPRES ? "BNOTPRES" : "failed");
    CHECK(Badds(fields, COUNT, "INFO") == 0 && Badds(fields, COUNT, "1e3") == 0);
    CHECK(Badds(fields, COUNT, "70000") == 0);
    print_fields(fields);

    struct account a;
    CHECK(Bvsinit((char *)&a, "account") == 0);
    a.C_names = 1;
    CHECK(tpviewtojson((char *)&a, "account", text, sizeof text, 0) == 0);
    printf("%d %d\n", !!strstr(text, "\"visits\":[]"), !!strstr(text, "\"names\":[\"\"]"));
    a.C_visits = 3;
    a.visits[0] = 5;
    a.visits[2] = 6;
    CHECK(Bvstof(fields, (char *)&a, BUPDATE, "account") == 0);
    print_fields(fields);
    CHECK(Bvstof(fields, (char *)&a, BJOIN, "account") == 0);
    print_fields(fields);
    tpfree((char *)fields);
}

/* Replies with the transaction levels after tpcommit, tpabort and a tpcommit that fails. */
static void chain(TPSVCINFO *request) {
    CHECK(tx_set_transaction_control(TX_CHAINED) == TX_OK);
    for (int i = 0; i < 3; i++) {
        CHECK(tpgetlev() || tpbegin(30, 0) == 0);
        if (i < 2) {
            CHECK((i == 0 ? tpcommit(0) : tpabort(0)) == 0);
        } else {
            CHECK(tpenqueue("space", "absent", NULL, NULL, 0, 0) == 0);
            FAILS(tpcommit(0), TPEABORT);
        }
        sprintf(request->data + i, "%d", tpgetlev());
    }
    CHECK((tpgetlev() || tx_begin() == TX_OK) && tx_commit() == TX_OK && tpgetlev());
    CHECK(tx_set_transaction_control(TX_UNCHAINED) == TX_OK && tpabort(0) == 0);
    CHECK(tx_set_transaction_control(TX_CHAINED) == TX_OK);
    FAILS(tpcommit(0), TPEPROTO);
    tpreturn(TPSUCCESS, 0, request->data, 0, 0);
}

static int record(const char *event) {
    FILE *file = fopen("lifecycle", "a");
    CHECK(file);
    fprintf(file, "%s ", event);
    return fclose(file);
}

static int start(int argc, char **argv) {
    (void)argc, (void)argv;
    return record("init");
}

static void stop(void) { record("done"); }

int tpsvrthrinit(int argc, char **argv) {
    (void)argc, (void)argv;
    return record("thrinit");
}

void tpsvrthrdone(void) { record("thrdone"); }

int main(int argc, char **argv) {
    if (SAME(argv[1], "buffers")) return buffers(), 0;
    const xatmi_service services[] = {{"CHAIN", chain}, {NULL, NULL}};
    int is_own = SAME(argv[1], "own");
    xatmi_server server = {services, NULL, is_own ? start : tpsvrinit, is_own ? stop : tpsvrdone};
    return xatmi_serve(argc, argv, &server);
}
