/* XATMI with the usual extensions: sessions, transactions, queues and events. */
#ifndef MUSTER_ATMI_H
#define MUSTER_ATMI_H

#include "xatmi.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Sessions. MUSTER_CLUSTERIP and MUSTER_TOKEN choose the cluster. */

#define MAXTIDENT 30
#define TPU_IGN 0x4
#define TPMULTICONTEXTS 0x40

typedef struct tpinfo_t {
    char usrname[MAXTIDENT + 2];
    char cltname[MAXTIDENT + 2];
    char passwd[MAXTIDENT + 2];
    char grpname[MAXTIDENT + 2];
    long flags;
    long datalen;
    long data;
} TPINIT;
#define TPINITNEED(bytes) ((long)sizeof(TPINIT) + (long)(bytes))

int tpinit(TPINIT *info);
int tpterm(void);
/* The same in a thread that a server has started. */
int tpappthrinit(TPINIT *info);
int tpappthrterm(void);

/* They choose between ways to use shared memory, so they change nothing. */
#ifndef TPSA_FASTPATH
#define TPSA_FASTPATH 0x10
#define TPSA_PROTECTED 0x20
#endif

/* TPAPPAUTH: tpinit needs a token in TPINIT.data. TPSYSAUTH is never returned. */
#ifndef TPNOAUTH
#define TPNOAUTH 0
#define TPSYSAUTH 1
#define TPAPPAUTH 2
#endif
int tpchkauth(void);

/* Contexts */

typedef long TPCONTEXT_T;
#ifndef TPINVALIDCONTEXT
#define TPINVALIDCONTEXT (-1)
#endif
#ifndef TPNULLCONTEXT
#define TPNULLCONTEXT 0
#endif
#ifndef TPSINGLECONTEXT
#define TPSINGLECONTEXT 1
#endif

int tpgetctxt(TPCONTEXT_T *context, long flags);
int tpsetctxt(TPCONTEXT_T context, long flags);
TPCONTEXT_T tpnewctxt(int ends_with_thread, int enters);
void tpfreectxt(TPCONTEXT_T context);
/* Enduro/X's tpgetctxt, which leaves the thread without a context. */
int xatmi_take_context(TPCONTEXT_T *context, long flags);

/* Servers */

/* Flags of tpreturn: the caller gets the return code as its tperrno, or TPETIME. */
#ifndef TPSOFTERR
#define TPSOFTERR 0x20000
#endif
#ifndef TPSOFTTIMEOUT
#define TPSOFTTIMEOUT 0x80000
#endif

/* Flags of tpadvertisex. TPSINGLETON fails with TPEINVAL. */
#ifndef TPSINGLETON
#define TPSINGLETON 0x1
#endif
#ifndef TPSECONDARYRQ
#define TPSECONDARYRQ 0x2
#endif

int tpadvertisex(const char *service, void (*function)(TPSVCINFO *), long flags);
int tpadvertise_full(const char *service, void (*function)(TPSVCINFO *), const char *function_name);
/* Whether a buffer is the request of the running service. */
int tpisautobuf(char *buffer);
/* Stops the server once its calls are answered. It ends a client at once. */
void tpexit(void);

/* getenv, and a putenv that copies its argument */
char *tuxgetenv(const char *name);
int tuxputenv(char *setting);

/* The blocking timeout: for a thread's next call, for a thread, or for the process. */

#define TPBLK_NEXT 0x1
#define TPBLK_ALL 0x2
#define TPBLK_SECOND 0x4
#define TPBLK_MILLISECOND 0x8

int tpsblktime(int timeout, long flags);
int tpgblktime(long flags);
int tptoutset(int seconds);
int tptoutget(void);

/* Transactions */

#define TP_CMT_LOGGED 0x1
#define TP_CMT_COMPLETE 0x2

/* Flags of calls */
#ifndef TPTRANSUSPEND
#define TPTRANSUSPEND 0x40000
#endif
#ifndef TPNOABORT
#define TPNOABORT 0x08000000
#endif

/* A flag of tpcommit, and two of tpsuspend and tpresume. They ask for what happens anyway. */
#ifndef TPTXCOMMITDLOG
#define TPTXCOMMITDLOG 0x4
#define TPTXNOOPTIM 0x100
#define TPTXTMSUSPEND 0x200
#endif

typedef struct tp_tranid_t {
    long info[6];
} TPTRANID;

int tpopen(void);
int tpclose(void);
int tpbegin(unsigned long timeout_seconds, long flags);
int tpcommit(long flags);
int tpabort(long flags);
int tpsuspend(TPTRANID *id, long flags);
int tpresume(TPTRANID *id, long flags);
int tpgetlev(void);
int tpscmt(long flags);

/* Queues */

#define TMQNAMELEN 128
#define TMMSGIDLEN 32
#define TMCORRIDLEN 32

#define TPQCORRID 0x1
#define TPQFAILUREQ 0x2
#define TPQMSGID 0x10
#define TPQPRIORITY 0x20
#define TPQWAIT 0x80
#define TPQREPLYQ 0x100
#define TPQTIME_ABS 0x200
#define TPQTIME_REL 0x400
#define TPQPEEK 0x1000
#ifndef TPQGETBYMSGID
#define TPQGETBYMSGID 0x40000
#endif
#ifndef TPQGETBYCORRID
#define TPQGETBYCORRID 0x80000
#endif
#ifndef TPQEXPTIME_ABS
#define TPQEXPTIME_ABS 0x8000
#define TPQEXPTIME_REL 0x10000
#define TPQEXPTIME_NONE 0x20000
#endif
#ifndef TPQDELIVERYQOS
#define TPQDELIVERYQOS 0x2000
#define TPQREPLYQOS 0x4000
/* Values of delivery_qos and reply_qos. Every message is stored as a persistent one. */
#define TPQQOSDEFAULTPERSIST 0x1
#define TPQQOSPERSISTENT 0x2
#define TPQQOSNONPERSISTENT 0x4
#endif

/* Values of TPQCTL.diagnostic */
#define QMEINVAL (-1)
#define QMEBADRMID (-2)
#define QMENOTOPEN (-3)
#define QMETRAN (-4)
#define QMEBADMSGID (-5)
#define QMESYSTEM (-6)
#define QMEOS (-7)
#define QMEABORTED (-8)
#define QMEPROTO (-9)
#define QMEBADQUEUE (-10)
#define QMENOMSG (-11)
#define QMEINUSE (-12)
#define QMENOSPACE (-13)
#ifndef QMERELEASE
#define QMERELEASE (-14)
#define QMEINVHANDLE (-15)
#define QMESHARE (-16)
#define QMENOTA QMEABORTED
#endif

typedef struct tpqctl_t {
    long flags;
    long deq_time;
    long priority;
    long diagnostic;
    /* These four fill the 256 bytes that diagmsg has in objects compiled for version 0.3. */
    char diagmsg[232];
    long exp_time;
    long delivery_qos;
    long reply_qos;
    char msgid[TMMSGIDLEN];
    char corrid[TMCORRIDLEN];
    char replyqueue[TMQNAMELEN + 1];
    char failurequeue[TMQNAMELEN + 1];
    CLIENTID cltid; /* always zeros */
    long urcode;
    long appkey; /* always 0 */
} TPQCTL;

int tpenqueue(const char *space, const char *queue, TPQCTL *control, char *data, long length,
              long flags);
int tpdequeue(const char *space, const char *queue, TPQCTL *control, char **data, long *length,
              long flags);

/* Events */

#define TPEVSERVICE 0x1
#define TPEVQUEUE 0x2
#ifndef TPEVTRAN
#define TPEVTRAN 0x4
#endif
#define TPEVPERSIST 0x8

typedef struct tpevctl_t {
    long flags;
    char name1[XATMI_SERVICE_NAME_LENGTH + 1];
    char name2[XATMI_SERVICE_NAME_LENGTH + 1];
    TPQCTL qctl;
} TPEVCTL;

int tppost(const char *event, char *data, long length, long flags);
long tpsubscribe(const char *expression, const char *filter, TPEVCTL *control, long flags);
int tpunsubscribe(long subscription, long flags);

/* Muster's own */

struct muster_call;
struct xa_switch_t;

/* The call that this thread serves, or NULL: for muster_enlist and others in muster.h. */
struct muster_call *xatmi_current_call(void);

typedef struct xatmi_service {
    const char *name;
    void (*function)(TPSVCINFO *);
} xatmi_service;

typedef struct xatmi_server {
    const xatmi_service *services;  /* up to one whose name is NULL */
    struct xa_switch_t *xa_switch;  /* or NULL */
    int (*init)(int, char **);
    void (*done)(void);
} xatmi_server;

/* Sets TPSVCINFO.fname for the services of a function. */
void xatmi_name_function(void (*function)(TPSVCINFO *), const char *name);

/* What the main function that buildserver writes calls. Returns an exit code. */
int xatmi_serve(int argc, char **argv, const xatmi_server *server);

#ifdef __cplusplus
}
#endif

#include "xatmi_notify.h"
#include "xatmi_records.h"
#include "xatmi_vendor.h"

#endif
