/* Fielded buffers, under their FML32 names. ubf.h has the same calls under their UBF names. */
#ifndef MUSTER_FML32_H
#define MUSTER_FML32_H

#include <stdio.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct xatmi_fields FBFR32;
typedef unsigned int FLDID32; /* the type, then 25 bits for the number */
typedef unsigned int FLDLEN32;
typedef int FLDOCC32;

#define FMLTYPE32 "FML32"
#define BADFLDID 0
#define FIRSTFLDID 0

#define FLD_SHORT 0
#define FLD_LONG 1
#define FLD_CHAR 2
#define FLD_FLOAT 3
#define FLD_DOUBLE 4
#define FLD_STRING 5
#define FLD_CARRAY 6

#ifndef FLD_FML32
#define FLD_FML32 10 /* an embedded buffer */
#endif
#ifndef FLD_INT
#define FLD_INT 7 /* only for the members of a view */
#endif
/* Field tables may have these types, but using such a field fails with FTYPERR. */
#ifndef FLD_PTR
#define FLD_PTR 9
#endif
#ifndef FLD_VIEW32
#define FLD_VIEW32 11
#endif
#ifndef FLD_MBSTRING
#define FLD_MBSTRING 12
#endif

#ifndef MAXFBLEN32
#define MAXFBLEN32 0x7ffffff8
#endif
#ifndef FSTDXINT
#define FSTDXINT 16
#endif

/* Values of Ferror32, of which each thread has its own */
#define FMINVAL 0
#define FALIGNERR 1
#define FNOTFLD 2
#define FNOSPACE 3
#define FNOTPRES 4
#define FBADFLD 5
#define FTYPERR 6
#define FEUNIX 7
#define FBADNAME 8
#define FMALLOC 9
#define FSYNTAX 10
#define FFTOPEN 11
#define FFTSYNTAX 12
#define FEINVAL 13
#ifndef FBADTBL
#define FBADTBL 14
#endif
#ifndef FBADVIEW
#define FBADVIEW 15
#endif
#ifndef FVFSYNTAX
#define FVFSYNTAX 16
#endif
#ifndef FVFOPEN
#define FVFOPEN 17
#endif
#ifndef FBADACM
#define FBADACM 18
#endif
#ifndef FNOCNAME
#define FNOCNAME 19
#endif
#ifndef FEBADOP
#define FEBADOP 20
#endif
#ifndef FMAXVAL
#define FMAXVAL 21
#endif

int *xatmi_field_error_location(void);
#define Ferror32 (*xatmi_field_error_location())

/* Buffers */
FBFR32 *Falloc32(FLDOCC32 fields, FLDLEN32 bytes);
FBFR32 *Frealloc32(FBFR32 *buffer, FLDOCC32 fields, FLDLEN32 bytes);
int Ffree32(FBFR32 *buffer);
int Finit32(FBFR32 *buffer, FLDLEN32 size);
long Fneeded32(FLDOCC32 fields, FLDLEN32 bytes);
long Fsizeof32(FBFR32 *buffer);
long Fused32(FBFR32 *buffer);
long Funused32(FBFR32 *buffer);
int Fielded32(FBFR32 *buffer);

/* Buffers need no index. These only check the buffer, and return 0. */
int Findex32(FBFR32 *buffer, FLDOCC32 interval);
FLDOCC32 Funindex32(FBFR32 *buffer);
int Frstrindex32(FBFR32 *buffer, FLDOCC32 count);
long Fidxused32(FBFR32 *buffer);

/* Fields. A length that goes in matters only for FLD_CARRAY. */
int Fadd32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length);
int Fappend32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length);
int Fchg32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, const void *value, FLDLEN32 length);
int Fget32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, void *value, FLDLEN32 *length);
int Fgetlast32(FBFR32 *buffer, FLDID32 id, FLDOCC32 *occurrence, void *value, FLDLEN32 *length);
char *Fgetalloc32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *extra);
char *Ffind32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *length);
char *Fvals32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence); /* "" on any error */
long Fvall32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence);  /* 0 on any error */
char *Ffindlast32(FBFR32 *buffer, FLDID32 id, FLDOCC32 *occurrence, FLDLEN32 *length);
FLDOCC32 Ffindocc32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length);
int Fdel32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence);
int Fdelall32(FBFR32 *buffer, FLDID32 id);
int Fpres32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence);
long Flen32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence);
FLDOCC32 Foccur32(FBFR32 *buffer, FLDID32 id);
FLDOCC32 Fnum32(FBFR32 *buffer);
int Fnext32(FBFR32 *buffer, FLDID32 *id, FLDOCC32 *occurrence, void *value, FLDLEN32 *length);

/* Whole buffers. After an error the target is unchanged. Lists end with BADFLDID. */
int Fcpy32(FBFR32 *target, FBFR32 *source);
int Fconcat32(FBFR32 *target, FBFR32 *source);
int Fupdate32(FBFR32 *target, FBFR32 *source);
int Fjoin32(FBFR32 *target, FBFR32 *source);
int Fojoin32(FBFR32 *target, FBFR32 *source);
int Fproj32(FBFR32 *buffer, const FLDID32 *ids);
int Fprojcpy32(FBFR32 *target, FBFR32 *source, const FLDID32 *ids);
int Fdelete32(FBFR32 *buffer, const FLDID32 *ids);
int Fcmp32(FBFR32 *first, FBFR32 *second);

/* With conversion from or to `type`, or a string */
int CFadd32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length, int type);
int CFchg32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, const void *value, FLDLEN32 length,
            int type);
int CFget32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, void *value, FLDLEN32 *length,
            int type);
char *CFgetalloc32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, int type, FLDLEN32 *extra);
char *CFfind32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *length, int type);
FLDOCC32 CFfindocc32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length, int type);
char *Ftypcvt32(FLDLEN32 *new_length, int new_type, const void *value, int type, FLDLEN32 length);
int Fadds32(FBFR32 *buffer, FLDID32 id, const char *value);
int Fchgs32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, const char *value);
int Fgets32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, char *value);
char *Fgetsa32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *extra);
char *Ffinds32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence);

/* As text, and in binary */
int Fprint32(FBFR32 *buffer);
int Ffprint32(FBFR32 *buffer, FILE *file);
int Fextread32(FBFR32 *buffer, FILE *file);
int Fwrite32(FBFR32 *buffer, FILE *file);
int Fread32(FBFR32 *buffer, FILE *file);

/* Names and ids. The tables are FIELDTBLS32 or FIELDTBLS, in FLDTBLDIR32 or FLDTBLDIR. */
FLDID32 Fldid32(const char *name);
char *Fname32(FLDID32 id);
FLDID32 Fmkfldid32(int type, FLDID32 number);
long Fldno32(FLDID32 id);
int Fldtype32(FLDID32 id);
char *Ftype32(FLDID32 id);
char *Fstrerror32(int error);
void F_error32(const char *prefix);

/* A program may have its own versions of the following calls, so they are weak symbols, and in C
 * they have the vendors' parameter types. */
#ifdef __cplusplus
#define XATMI_TEXT const char *
#else
#define XATMI_TEXT char *
#endif

long Fchksum32(FBFR32 *buffer);
int Fmove32(char *target, FBFR32 *source);
int Fsubset32(FBFR32 *buffer, FBFR32 *part);
int F16to32(FBFR32 *target, FBFR32 *source);
int F32to16(FBFR32 *target, FBFR32 *source);
/* The next use of a name reads the tables again. */
void Fidnm_unload32(void);
void Fnmid_unload32(void);

/* Boolean expressions. Release a tree with free. Threads may share it. */
char *Fboolco32(XATMI_TEXT expression);
int Fboolev32(FBFR32 *buffer, char *tree);
double Ffloatev32(FBFR32 *buffer, char *tree);
void Fboolpr32(char *tree, FILE *file);
void Ftreefree32(char *tree);

/* For ubf.h, where Enduro/X differs from Tuxedo. With this bit in a type, a float converts to a
 * string with 5 decimals, and in a ported program a char is unsigned. */
#define XATMI_UBF_FORMAT 0x100000
char *xatmi_ubf_typcvt(FLDLEN32 *new_length, int new_type, const void *value, int type,
                       FLDLEN32 length);
/* Returns the buffer. In a ported program, it first clears the error number. */
FBFR32 *xatmi_afresh(FBFR32 *buffer);
int xatmi_ubf_print(FBFR32 *buffer);
int xatmi_ubf_fprint(FBFR32 *buffer, FILE *file);
int xatmi_ubf_extread(FBFR32 *buffer, FILE *file);

#ifdef __cplusplus
}
#endif

#include "xatmi_records.h"

#endif
