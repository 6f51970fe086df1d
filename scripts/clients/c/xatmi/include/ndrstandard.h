/* Enduro/X's everyday macros, and the headers that its atmi.h includes. */
#ifndef MUSTER_NDRSTANDARD_H
#define MUSTER_NDRSTANDARD_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/types.h>

#include "ndrx_config.h"
#include "ubf.h"
#include "xa.h"
#include "xatmi_extensions.h"

#ifndef EXSUCCEED
#define EXSUCCEED 0
#endif
#ifndef EXFAIL
#define EXFAIL (-1)
#endif
#ifndef EXTRUE
#define EXTRUE 1
#endif
#ifndef EXFALSE
#define EXFALSE 0
#endif
#ifndef EXEOS
#define EXEOS '\0'
#endif
#ifndef expublic
#define expublic
#endif
#ifndef exprivate
#define exprivate static
#endif
#ifndef EXFAIL_OUT
#define EXFAIL_OUT(status) do { (status) = EXFAIL; goto out; } while (0)
#endif
#ifndef N_DIM
#define N_DIM(array) (sizeof(array) / sizeof *(array))
#endif

#define EXBYTE(value) ((value) & 0xff)
#define EXOFFSET(type, member) ((long)offsetof(type, member))
#define EXELEM_SIZE(type, member) sizeof(((type *)0)->member)
#define NDRX_MIN(a, b) ((a) < (b) ? (a) : (b))
#define NDRX_LIKELY(condition) __builtin_expect(!!(condition), 1)
#define NDRX_UNLIKELY(condition) __builtin_expect(!!(condition), 0)

#define MAX_ASYNC_CALLS 2048
#define MAX_CONNECTIONS 64
#define XATMI_TYPE_LEN 8
#define XATMI_SUBTYPE_LEN 33

#define SYS64BIT
typedef long ndrx_longptr_t;
#define NDRX_LONGPTR_HEX "%lx"

/* Programs size their buffers by it. Messages may be larger. */
#define NDRX_MSGSIZEMAX 65536L
#define ATMI_MSG_MAX_SIZE NDRX_MSGSIZEMAX

#ifdef __cplusplus
extern "C" {
#endif

/* The value of NDRX_NODEID, or -1 with TPEINVAL. */
long tpgetnodeid(void);

#ifdef __cplusplus
}
#endif

static inline size_t xatmi_length_within(const char *text, size_t limit) {
    size_t length = 0;
    while (length < limit && text[length]) length++;
    return length;
}

/* Copies at most `limit` characters, and a NUL, into `size` bytes. */
static inline void xatmi_copy_string(char *target, size_t size, const char *text, size_t limit) {
    if (size == 0) return;
    size_t length = xatmi_length_within(text, NDRX_MIN(limit, size - 1));
    memmove(target, text, length);
    target[length] = '\0';
}

/* Like strncpy, without the padding. */
static inline void xatmi_copy_unpadded(char *target, const char *text, size_t limit) {
    size_t length = xatmi_length_within(text, limit);
    memmove(target, text, length + (length < limit));
}

static inline const char *xatmi_last_characters(const char *text, size_t count) {
    return text + strlen(text) - xatmi_length_within(text, count);
}

static inline void xatmi_append_string(char *target, size_t size, const char *text) {
    size_t used = xatmi_length_within(target, size);
    xatmi_copy_string(target + used, size - used, text, size);
}

#define NDRX_STRNLEN xatmi_length_within
#define NDRX_STRCPY_SAFE_DST(target, text, size) xatmi_copy_string(target, size, text, SIZE_MAX)
#define NDRX_STRCPY_SAFE(array, text) NDRX_STRCPY_SAFE_DST(array, text, sizeof(array))
#define NDRX_STRCPY_LAST_SAFE(array, text, count)                                                  \
    NDRX_STRCPY_SAFE(array, xatmi_last_characters(text, count))
#define NDRX_STRNCPY_EOS(target, text, limit, size) xatmi_copy_string(target, size, text, limit)
#define NDRX_STRNCPY xatmi_copy_unpadded
#define NDRX_STRNCPY_SRC xatmi_copy_unpadded
#define NDRX_STRCAT_S xatmi_append_string

#endif

/* Unlike Tuxedo's, it leaves the thread without a context. Only for a program that includes this
 * header itself: the build tools may give XATMI_ENDUROX_NAMES to one that merely lacks string.h. */
#if !defined(XATMI_ONLY_NAMES) && !defined(tpgetctxt)
#define tpgetctxt xatmi_take_context
#endif
