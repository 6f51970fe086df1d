/* Marks a program as written for Tuxedo or Enduro/X. The headers that only those vendors have
 * include this. */
#ifndef MUSTER_XATMI_PORTED_H
#define MUSTER_XATMI_PORTED_H

#ifndef XATMI_FIELDS_H /* The library's own sources have included fields.h. */
extern char xatmi_ported_program;
__attribute__((weak)) char xatmi_ported_program = 1;
#endif

#endif
