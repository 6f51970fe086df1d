/* What programs expect the vendors' atmi.h to provide. Included by atmi.h. */
#ifndef MUSTER_XATMI_VENDOR_H
#define MUSTER_XATMI_VENDOR_H

/* Calling conventions and storage classes of other platforms */
#ifndef _TMDLLENTRY
#define _TMDLLENTRY
#endif
#ifndef _TMDLLIMPORT
#define _TMDLLIMPORT
#endif
#ifndef _TM_FAR
#define _TM_FAR
#endif
#ifndef _TMCDECL
#define _TMCDECL
#endif

/* Names tpsvrinit and tpsvrdone in a server that may bring its own main function. */
#ifndef NDRX_INTEGRA
#define NDRX_INTEGRA(X) X
#endif

#ifdef __cplusplus
extern "C" {
#endif

/* Details of the thread's latest error */
#ifndef TPED_SVCTIMEOUT
#define TPED_MINVAL 0
#define TPED_SVCTIMEOUT 1
#define TPED_TERM 2
#define TPED_NOUNSOLHANDLER 3
#define TPED_NOCLIENT 4
#define TPED_DOMAINUNREACHABLE 5
#define TPED_CLIENTDISCONNECTED 6
#define TPED_PERM 7
#define TPED_MAXVAL 8
#endif

int tperrordetail(long flags);
char *tpstrerrordetail(int detail, long flags);

/* For a server with its own main function. Both return an exit code. */

struct tmdsptchtbl_t {
    const char *svcnm; /* NULL ends the table; "" is not advertised */
    const char *funcnm;
    void (*p_func)(TPSVCINFO *);
    long rfu1, rfu2;
};

struct tmsvrargs_t {
    struct xa_switch_t *xa_switch;
    struct tmdsptchtbl_t *svctab;
    long flags;
    int (*p_tpsvrinit)(int, char **);
    void (*p_tpsvrdone)(void);
    int (*reserved0)(int);
    void *reserved1, *reserved2, *reserved3, *reserved4;
    int (*p_tpsvrthrinit)(int, char **);
    void (*p_tpsvrthrdone)(void);
};

extern int _tmbuilt_with_thread_option; /* not read: every server may have threads */
extern struct xa_switch_t tmnull_switch;

int _tmstartserver(int argc, char **argv, struct tmsvrargs_t *arguments);
int ndrx_main_integra(int argc, char **argv, int (*init)(int, char **), void (*done)(void),
                      long flags);

#ifdef __cplusplus
}
#endif

#include "xatmi_postgresql.h"

/* These bring short names, such as `_` and `Badd`, that a program may use for something else. */
#ifdef XATMI_TUXEDO_NAMES
#include "fml32.h"
#include "tmenv.h"
#ifndef TX_OK
#include "tx.h"
#endif
#endif
#ifdef XATMI_ENDUROX_NAMES
#define XATMI_ONLY_NAMES
#include "ndrstandard.h"
#undef XATMI_ONLY_NAMES
#endif

#endif
