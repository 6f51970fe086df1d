/* The part of the stable ABI of libpq 5 and libecpg 6 that the switch uses, so that this library
 * builds without their headers. check.sh compares the functions with the real declarations. */
#ifndef XATMI_LIBPQ_H
#define XATMI_LIBPQ_H

#include <stdbool.h>

#ifndef LIBPQ_FE_H
typedef struct pg_conn PGconn;
typedef struct pg_result PGresult;
typedef enum { CONNECTION_OK } ConnStatusType;
typedef enum { PGRES_COMMAND_OK = 1, PGRES_TUPLES_OK } ExecStatusType;
typedef enum {
    PQTRANS_IDLE,
    PQTRANS_ACTIVE,
    PQTRANS_INTRANS,
    PQTRANS_INERROR
} PGTransactionStatusType;
typedef enum { PGEVT_CONNRESET = 1, PGEVT_CONNDESTROY, PGEVT_RESULTCREATE } PGEventId;
enum { PG_DIAG_SQLSTATE = 'C', PG_DIAG_MESSAGE_PRIMARY = 'M', PG_DIAG_SOURCE_FUNCTION = 'R' };

typedef struct {
    char *keyword, *envvar, *compiled, *val, *label, *dispchar;
    int dispsize;
} PQconninfoOption;

typedef struct {
    PGconn *conn;
    PGresult *result;
} PGEventResultCreate;

typedef void (*PQnoticeReceiver)(void *, const PGresult *);
typedef int (*PGEventProc)(PGEventId, void *, void *);
#endif

PQconninfoOption *PQconninfoParse(const char *, char **);
void PQconninfoFree(PQconninfoOption *);
PGconn *PQconnectdbParams(const char *const *, const char *const *, int);
void PQreset(PGconn *);
void PQfinish(PGconn *);
ConnStatusType PQstatus(const PGconn *);
PGTransactionStatusType PQtransactionStatus(const PGconn *);
const char *PQparameterStatus(const PGconn *, const char *);
char *PQerrorMessage(const PGconn *);
int PQsocket(const PGconn *);
PQnoticeReceiver PQsetNoticeReceiver(PGconn *, PQnoticeReceiver, void *);
int PQregisterEventProc(PGconn *, PGEventProc, const char *, void *);
int PQsendQuery(PGconn *, const char *);
int PQconsumeInput(PGconn *);
int PQisBusy(PGconn *);
PGresult *PQgetResult(PGconn *);
ExecStatusType PQresultStatus(const PGresult *);
char *PQresultErrorField(const PGresult *, int);
char *PQcmdStatus(PGresult *);
int PQntuples(const PGresult *);
char *PQgetvalue(const PGresult *, int, int);
void PQclear(PGresult *);

/* These are NULL unless the program itself uses libecpg. */
__attribute__((weak)) bool ECPGconnect(int, int, const char *, const char *, const char *,
                                       const char *, int);
__attribute__((weak)) bool ECPGsetconn(int, const char *);
__attribute__((weak)) bool ECPGdisconnect(int, const char *);
__attribute__((weak)) PGconn *ECPGget_PGconn(const char *);

#endif
