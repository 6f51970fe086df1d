// Checking accounts in Berkeley DB, which takes part in transactions through its XA switch.
#include <cstring>

#include <atmi.h>
#include <db.h>
#include <fml32.h>

#include "bank.fd.h"

namespace {

const long OPENING_BALANCE = 100;
DB *accounts;

// Returns why it refuses, or nullptr. Objects with destructors belong in a function like this one,
// because tpreturn does not run them.
const char *withdraw(FBFR32 *fields) {
    char *customer = Ffind32(fields, CUSTOMER, 0, nullptr);
    long amount, balance = OPENING_BALANCE;
    if (!customer || Fget32(fields, AMOUNT, 0, reinterpret_cast<char *>(&amount), nullptr) == -1 ||
        amount < 0) {
        return "it needs a CUSTOMER and an AMOUNT of 0 or more";
    }
    DBT key{}, value{};
    key.data = customer;
    key.size = static_cast<u_int32_t>(std::strlen(customer));
    value.data = &balance;
    value.ulen = sizeof balance;
    value.flags = DB_DBT_USERMEM;
    int error = accounts->get(accounts, nullptr, &key, &value, DB_RMW);
    if (error != 0 && error != DB_NOTFOUND) return db_strerror(error);
    if (balance < amount) return "not enough money";
    balance -= amount;
    value.size = sizeof balance;
    if ((error = accounts->put(accounts, nullptr, &key, &value, 0)) != 0) return db_strerror(error);
    if (Fchg32(fields, BALANCE, 0, reinterpret_cast<char *>(&balance), 0) == -1) {
        return Fstrerror32(Ferror32);
    }
    return nullptr;
}

} // namespace

extern "C" void WITHDRAW(TPSVCINFO *request) {
    const char *refusal = withdraw(reinterpret_cast<FBFR32 *>(request->data));
    if (!refusal) tpreturn(TPSUCCESS, 0, request->data, 0, 0);
    char *text = tpalloc("STRING", nullptr, static_cast<long>(std::strlen(refusal)) + 1);
    tpreturn(TPFAIL, 0, std::strcpy(text, refusal), 0, 0);
}

extern "C" int tpsvrinit(int, char **) {
    if (tpopen() == -1 || db_create(&accounts, nullptr, DB_XA_CREATE) != 0) return -1;
    const u_int32_t flags = DB_CREATE | DB_AUTO_COMMIT | DB_THREAD;
    return accounts->open(accounts, nullptr, "checking.db", nullptr, DB_BTREE, flags, 0600) ? -1 : 0;
}

extern "C" void tpsvrdone() {
    accounts->close(accounts, 0);
    tpclose();
}
