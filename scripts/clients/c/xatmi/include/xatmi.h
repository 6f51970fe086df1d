/* The X/Open XATMI interface on Muster. atmi.h adds transactions, queues and events. */
#ifndef MUSTER_XATMI_H
#define MUSTER_XATMI_H

#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Flags */
#define TPNOFLAGS 0
#define TPNOBLOCK 0x1
#define TPSIGRSTRT 0x2
#define TPNOREPLY 0x4
#define TPNOTRAN 0x8
#define TPTRAN 0x10
#define TPNOTIME 0x20
#define TPGETANY 0x80
#define TPNOCHANGE 0x100
#define TPCONV 0x400
#define TPSENDONLY 0x800
#define TPRECVONLY 0x1000

/* The first argument of tpreturn */
#define TPFAIL 0x1
#define TPSUCCESS 0x2
#define TPEXIT 0x08000000

/* Events of a conversation */
#define TPEV_DISCONIMM 0x1
#define TPEV_SVCERR 0x2
#define TPEV_SVCFAIL 0x4
#define TPEV_SVCSUCC 0x8
#define TPEV_SENDONLY 0x20

/* Values of tperrno */
#define TPMINVAL 0
#define TPEABORT 1
#define TPEBADDESC 2
#define TPEBLOCK 3
#define TPEINVAL 4
#define TPELIMIT 5
#define TPENOENT 6
#define TPEOS 7
#define TPEPERM 8
#define TPEPROTO 9
#define TPESVCERR 10
#define TPESVCFAIL 11
#define TPESYSTEM 12
#define TPETIME 13
#define TPETRAN 14
#define TPGOTSIG 15
#define TPERMERR 16
#define TPEITYPE 17
#define TPEOTYPE 18
#define TPERELEASE 19
#define TPEHAZARD 20
#define TPEHEURISTIC 21
#define TPEEVENT 22
#define TPEMATCH 23
#define TPEDIAGNOSTIC 24
#define TPMAXVAL 25

#define X_OCTET "X_OCTET"
#ifndef X_COMMON
#define X_COMMON "X_COMMON"
#endif
#ifndef X_C_TYPE
#define X_C_TYPE "X_C_TYPE"
#endif
#define XATMI_SERVICE_NAME_LENGTH 128

typedef struct clientid_t {
    long clientdata[4];
} CLIENTID;

typedef struct tpsvcinfo {
    char name[XATMI_SERVICE_NAME_LENGTH + 1];
    long flags;
    char *data;
    long len;
    int cd;
    long appkey;    /* always 0 */
    CLIENTID cltid;
    char fname[XATMI_SERVICE_NAME_LENGTH + 1]; /* the function's name, or "" */
} TPSVCINFO;

/* Each thread has its own. */
int *xatmi_errno_location(void);
long *xatmi_urcode_location(void);
#define tperrno (*xatmi_errno_location())
#define tpurcode (*xatmi_urcode_location())

char *tpalloc(const char *type, const char *subtype, long size);
char *tprealloc(char *buffer, long size);
void tpfree(char *buffer);
long tptypes(char *buffer, char *type, char *subtype);

int tpcall(const char *service, char *data, long length, char **reply, long *reply_length,
           long flags);
int tpacall(const char *service, char *data, long length, long flags);
int tpgetrply(int *cd, char **reply, long *reply_length, long flags);
int tpcancel(int cd);

int tpadvertise(const char *service, void (*function)(TPSVCINFO *));
int tpunadvertise(const char *service);
/* In a service, these two leave by longjmp: C++ destructors do not run. */
void tpreturn(int outcome, long urcode, char *data, long length, long flags);
void tpforward(const char *service, char *data, long length, long flags);

int tpconnect(const char *service, char *data, long length, long flags);
int tpsend(int cd, char *data, long length, long flags, long *event);
int tprecv(int cd, char **data, long *length, long flags, long *event);
int tpdiscon(int cd);

/* For the thread's latest error, the text includes its cause. */
char *tpstrerror(int error);

/* A server may define these. The last two run in each thread that serves calls. */
int tpsvrinit(int argc, char **argv);
void tpsvrdone(void);
int tpsvrthrinit(int argc, char **argv);
void tpsvrthrdone(void);

#ifdef __cplusplus
}
#endif

/* Enduro/X declares everything here, and its atmi.h only includes this file. */
#ifdef XATMI_ENDUROX_NAMES
#include "atmi.h"
#endif

#endif
