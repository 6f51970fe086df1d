#ifndef MUSTER_USERLOG_H
#define MUSTER_USERLOG_H

#ifdef __cplusplus
extern "C" {
#endif

/* Writes a line to standard error, which for a server is its log. Returns its length, or -1. */
#ifdef __GNUC__
__attribute__((format(printf, 1, 2)))
#endif
int userlog(const char *format, ...);

#ifdef __cplusplus
}
#endif

#endif
