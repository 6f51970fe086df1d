/* Not installed. */
#ifndef XATMI_DEFAULTS_H
#define XATMI_DEFAULTS_H

#include <stdbool.h>

/* What runs in each serving thread, unless the program defines tpsvrthrinit and tpsvrthrdone. */
void xatmi_use_thread_functions(int (*init)(int, char **), void (*done)(void));
/* Set for a vendor's single-threaded server, where only the default tpsvrinit and tpsvrdone call
 * tpsvrthrinit and tpsvrthrdone. */
extern bool xatmi_is_unthreaded;

#endif
