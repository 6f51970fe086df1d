/* Fielded buffers, under their UBF names: the calls of fml32.h, with signed ids and lengths. */
#ifndef MUSTER_UBF_H
#define MUSTER_UBF_H

#include "fml32.h"

typedef FBFR32 UBFH;
typedef int BFLDID;
typedef int BFLDID32;
typedef int BFLDLEN;
typedef int BFLDOCC;

#define BBADFLDID 0
#define BFIRSTFLDID 0

#define BFLD_SHORT FLD_SHORT
#define BFLD_LONG FLD_LONG
#define BFLD_CHAR FLD_CHAR
#define BFLD_FLOAT FLD_FLOAT
#define BFLD_DOUBLE FLD_DOUBLE
#define BFLD_STRING FLD_STRING
#define BFLD_CARRAY FLD_CARRAY
#ifndef BFLD_INT
#define BFLD_INT FLD_INT
#endif
#ifndef BFLD_PTR
#define BFLD_PTR FLD_PTR
#endif
#ifndef BFLD_UBF
#define BFLD_UBF FLD_FML32
#endif
#ifndef BFLD_VIEW
#define BFLD_VIEW FLD_VIEW32
#endif
#ifndef BFLD_MIN
#define BFLD_MIN FLD_SHORT
#endif
#ifndef BFLD_MAX
#define BFLD_MAX FLD_VIEW32
#endif
#ifndef BBADFLDOCC
#define BBADFLDOCC (-1)
#endif
#ifndef MAXUBFLEN
#define MAXUBFLEN MAXFBLEN32
#endif
#ifndef UBFFLDMAX
#define UBFFLDMAX 64
#endif
#ifndef BF_LENGTH
#define BF_LENGTH UBFFLDMAX
#endif

#define BMINVAL FMINVAL
#define BALIGNERR FALIGNERR
#define BNOTFLD FNOTFLD
#define BNOSPACE FNOSPACE
#define BNOTPRES FNOTPRES
#define BBADFLD FBADFLD
#define BTYPERR FTYPERR
#define BEUNIX FEUNIX
#define BBADNAME FBADNAME
#define BMALLOC FMALLOC
#define BSYNTAX FSYNTAX
#define BFTOPEN FFTOPEN
#define BFTSYNTAX FFTSYNTAX
#define BEINVAL FEINVAL
#ifndef BBADTBL
#define BBADTBL FBADTBL
#endif
#ifndef BBADVIEW
#define BBADVIEW FBADVIEW
#endif
#ifndef BVFSYNTAX
#define BVFSYNTAX FVFSYNTAX
#endif
#ifndef BVFOPEN
#define BVFOPEN FVFOPEN
#endif
#ifndef BBADACM
#define BBADACM FBADACM
#endif
#ifndef BNOCNAME
#define BNOCNAME FNOCNAME
#endif
#ifndef BEBADOP
#define BEBADOP FEBADOP
#endif
#ifndef BMAXVAL
#define BMAXVAL FMAXVAL
#endif
#define Berror Ferror32

static inline UBFH *Balloc(BFLDOCC fields, BFLDLEN bytes) {
    return Falloc32(fields, (FLDLEN32)bytes);
}
static inline UBFH *Brealloc(UBFH *buffer, BFLDOCC fields, BFLDLEN bytes) {
    return Frealloc32(buffer, fields, (FLDLEN32)bytes);
}
#define Bfree Ffree32
static inline int Binit(UBFH *buffer, BFLDLEN size) {
    return Finit32(xatmi_afresh(buffer), (FLDLEN32)size);
}
static inline long Bneeded(BFLDOCC fields, BFLDLEN bytes) {
    return Fneeded32(fields, (FLDLEN32)bytes);
}
#define Bsizeof Fsizeof32
#define Bused Fused32
#define Bunused Funused32
static inline int Bisubf(UBFH *buffer) {
    return Fielded32(xatmi_afresh(buffer));
}
#define Bindex Findex32
#define Bunindex Funindex32
#define Brstrindex Frstrindex32
#define Bidxused Fidxused32

static inline int Badd(UBFH *buffer, BFLDID id, const void *value, BFLDLEN length) {
    return Fadd32(xatmi_afresh(buffer), (FLDID32)id, value, (FLDLEN32)length);
}
static inline int Bchg(UBFH *buffer, BFLDID id, BFLDOCC occurrence, const void *value,
                       BFLDLEN length) {
    return Fchg32(xatmi_afresh(buffer), (FLDID32)id, occurrence, value, (FLDLEN32)length);
}
static inline int Bget(UBFH *buffer, BFLDID id, BFLDOCC occurrence, void *value, BFLDLEN *length) {
    return Fget32(xatmi_afresh(buffer), (FLDID32)id, occurrence, value, (FLDLEN32 *)length);
}
static inline int Bgetlast(UBFH *buffer, BFLDID id, BFLDOCC *occurrence, void *value,
                           BFLDLEN *length) {
    return Fgetlast32(xatmi_afresh(buffer), (FLDID32)id, occurrence, value, (FLDLEN32 *)length);
}
static inline char *Bgetalloc(UBFH *buffer, BFLDID id, BFLDOCC occurrence, BFLDLEN *extra) {
    return Fgetalloc32(xatmi_afresh(buffer), (FLDID32)id, occurrence, (FLDLEN32 *)extra);
}
static inline char *Bfind(UBFH *buffer, BFLDID id, BFLDOCC occurrence, BFLDLEN *length) {
    return Ffind32(xatmi_afresh(buffer), (FLDID32)id, occurrence, (FLDLEN32 *)length);
}
static inline char *Bfindlast(UBFH *buffer, BFLDID id, BFLDOCC *occurrence, BFLDLEN *length) {
    return Ffindlast32(xatmi_afresh(buffer), (FLDID32)id, occurrence, (FLDLEN32 *)length);
}
static inline BFLDOCC Bfindocc(UBFH *buffer, BFLDID id, const void *value, BFLDLEN length) {
    return Ffindocc32(xatmi_afresh(buffer), (FLDID32)id, value, (FLDLEN32)length);
}
static inline int Bdel(UBFH *buffer, BFLDID id, BFLDOCC occurrence) {
    return Fdel32(xatmi_afresh(buffer), (FLDID32)id, occurrence);
}
static inline int Bdelall(UBFH *buffer, BFLDID id) {
    return Fdelall32(xatmi_afresh(buffer), (FLDID32)id);
}
static inline int Bpres(UBFH *buffer, BFLDID id, BFLDOCC occurrence) {
    return Fpres32(xatmi_afresh(buffer), (FLDID32)id, occurrence);
}
static inline int Blen(UBFH *buffer, BFLDID id, BFLDOCC occurrence) {
    return (BFLDLEN)Flen32(xatmi_afresh(buffer), (FLDID32)id, occurrence);
}
static inline BFLDOCC Boccur(UBFH *buffer, BFLDID id) {
    return Foccur32(xatmi_afresh(buffer), (FLDID32)id);
}
#define Bnum Fnum32
static inline int Bnext(UBFH *buffer, BFLDID *id, BFLDOCC *occurrence, void *value,
                        BFLDLEN *length) {
    return Fnext32(xatmi_afresh(buffer), (FLDID32 *)id, occurrence, value, (FLDLEN32 *)length);
}

static inline int Bcpy(UBFH *target, UBFH *source) {
    return Fcpy32(xatmi_afresh(target), source);
}
static inline int Bconcat(UBFH *target, UBFH *source) {
    return Fconcat32(xatmi_afresh(target), source);
}
static inline int Bupdate(UBFH *target, UBFH *source) {
    return Fupdate32(xatmi_afresh(target), source);
}
static inline int Bjoin(UBFH *target, UBFH *source) {
    return Fjoin32(xatmi_afresh(target), source);
}
static inline int Bojoin(UBFH *target, UBFH *source) {
    return Fojoin32(xatmi_afresh(target), source);
}
static inline int Bproj(UBFH *buffer, const BFLDID *ids) {
    return Fproj32(xatmi_afresh(buffer), (const FLDID32 *)ids);
}
static inline int Bprojcpy(UBFH *target, UBFH *source, const BFLDID *ids) {
    return Fprojcpy32(xatmi_afresh(target), source, (const FLDID32 *)ids);
}
static inline int Bdelete(UBFH *buffer, const BFLDID *ids) {
    return Fdelete32(xatmi_afresh(buffer), (const FLDID32 *)ids);
}
static inline int Bcmp(UBFH *first, UBFH *second) {
    return Fcmp32(xatmi_afresh(first), second);
}

#define XATMI_UBF(type) ((type) | XATMI_UBF_FORMAT)
static inline int CBadd(UBFH *buffer, BFLDID id, const void *value, BFLDLEN length, int type) {
    return CFadd32(xatmi_afresh(buffer), (FLDID32)id, value, (FLDLEN32)length, XATMI_UBF(type));
}
static inline int CBchg(UBFH *buffer, BFLDID id, BFLDOCC occurrence, const void *value,
                        BFLDLEN length, int type) {
    return CFchg32(xatmi_afresh(buffer), (FLDID32)id, occurrence, value, (FLDLEN32)length,
                   XATMI_UBF(type));
}
static inline int CBget(UBFH *buffer, BFLDID id, BFLDOCC occurrence, void *value, BFLDLEN *length,
                        int type) {
    return CFget32(xatmi_afresh(buffer), (FLDID32)id, occurrence, value, (FLDLEN32 *)length,
                   XATMI_UBF(type));
}
static inline char *CBgetalloc(UBFH *buffer, BFLDID id, BFLDOCC occurrence, int type,
                               BFLDLEN *extra) {
    return CFgetalloc32(xatmi_afresh(buffer), (FLDID32)id, occurrence, XATMI_UBF(type),
                        (FLDLEN32 *)extra);
}
static inline char *CBfind(UBFH *buffer, BFLDID id, BFLDOCC occurrence, BFLDLEN *length, int type) {
    return CFfind32(xatmi_afresh(buffer), (FLDID32)id, occurrence, (FLDLEN32 *)length,
                    XATMI_UBF(type));
}
static inline BFLDOCC CBfindocc(UBFH *buffer, BFLDID id, const void *value, BFLDLEN length,
                                int type) {
    return CFfindocc32(xatmi_afresh(buffer), (FLDID32)id, value, (FLDLEN32)length, XATMI_UBF(type));
}
/* A ported program (see xatmi_ported.h) frees the result. Any other must not. */
static inline char *Btypcvt(BFLDLEN *new_length, int new_type, const void *value, int type,
                            BFLDLEN length) {
    return xatmi_ubf_typcvt((FLDLEN32 *)new_length, new_type, value, type, (FLDLEN32)length);
}
static inline int Badds(UBFH *buffer, BFLDID id, const char *value) {
    return Fadds32(xatmi_afresh(buffer), (FLDID32)id, value);
}
static inline int Bchgs(UBFH *buffer, BFLDID id, BFLDOCC occurrence, const char *value) {
    return Fchgs32(xatmi_afresh(buffer), (FLDID32)id, occurrence, value);
}
static inline int Bgets(UBFH *buffer, BFLDID id, BFLDOCC occurrence, char *value) {
    return CBget(buffer, id, occurrence, value, NULL, BFLD_STRING);
}
static inline char *Bgetsa(UBFH *buffer, BFLDID id, BFLDOCC occurrence, BFLDLEN *extra) {
    return CBgetalloc(buffer, id, occurrence, BFLD_STRING, extra);
}
static inline char *Bfinds(UBFH *buffer, BFLDID id, BFLDOCC occurrence) {
    return CBfind(buffer, id, occurrence, NULL, BFLD_STRING);
}

#define Bprint xatmi_ubf_print
#define Bfprint xatmi_ubf_fprint
#define Bextread xatmi_ubf_extread
#define Bwrite Fwrite32
#define Bread Fread32

static inline BFLDID Bfldid(const char *name) {
    return (BFLDID)Fldid32(name);
}
static inline char *Bfname(BFLDID id) {
    return Fname32((FLDID32)id);
}
static inline BFLDID Bmkfldid(int type, BFLDID number) {
    return (BFLDID)Fmkfldid32(type, (FLDID32)number);
}
static inline BFLDID Bfldno(BFLDID id) {
    return (BFLDID)Fldno32((FLDID32)id);
}
static inline int Bfldtype(BFLDID id) {
    return Fldtype32((FLDID32)id);
}
static inline char *Btype(BFLDID id) {
    static char ubf[] = "ubf", view[] = "view";
    if (Bfldtype(id) == BFLD_UBF) return ubf;
    if (Bfldtype(id) == BFLD_VIEW) return view;
    return Ftype32((FLDID32)id);
}
#define Bstrerror Fstrerror32
#define B_error F_error32

#ifdef __cplusplus
extern "C" {
#endif

/* A program may have its own versions of the following calls: they are weak symbols. */

typedef struct xatmi_last_added {
    BFLDID last_Baddfast;
} Bfld_loc_info_t;

typedef struct Bnext_state {
    BFLDID id;
    BFLDOCC occurrence;
} Bnext_state_t;

int Baddfast(UBFH *buffer, BFLDID id, XATMI_TEXT value, BFLDLEN length, Bfld_loc_info_t *last);
int CBaddfast(UBFH *buffer, BFLDID id, XATMI_TEXT value, BFLDLEN length, int type,
              Bfld_loc_info_t *last);
int Bnext2(Bnext_state_t *state, UBFH *buffer, BFLDID *id, BFLDOCC *occurrence, char *value,
           BFLDLEN *length, char **found);
int Bsubset(UBFH *buffer, UBFH *part);
char *Becodestr(int error);

/* In embedded buffers. A path is pairs of id and occurrence, and ends with BBADFLDOCC. */
int Bgetr(UBFH *buffer, BFLDID *path, char *value, BFLDLEN *length);
int Bgetrv(UBFH *buffer, char *value, BFLDLEN *length, ...);
int CBgetr(UBFH *buffer, BFLDID *path, char *value, BFLDLEN *length, int type);
int CBgetrv(UBFH *buffer, char *value, BFLDLEN *length, int type, ...);
char *CBgetallocr(UBFH *buffer, BFLDID *path, int type, BFLDLEN *extra);
char *CBgetallocrv(UBFH *buffer, int type, BFLDLEN *extra, ...);
char *Bfindr(UBFH *buffer, BFLDID *path, BFLDLEN *length);
char *Bfindrv(UBFH *buffer, BFLDLEN *length, ...);
char *CBfindr(UBFH *buffer, BFLDID *path, BFLDLEN *length, int type);
char *CBfindrv(UBFH *buffer, BFLDLEN *length, int type, ...);
int Bpresr(UBFH *buffer, BFLDID *path);
int Bpresrv(UBFH *buffer, ...);

/* With a callback in place of a file */
int Bfprintcb(UBFH *buffer,
              int (*put)(char **line, long length, void *data, int *do_write, FILE *file, int id),
              void *data);
int Bextreadcb(UBFH *buffer, long (*get)(char *line, long room, void *data), void *data);
int Bwritecb(UBFH *buffer, long (*put)(char *bytes, long length, void *data), void *data);
int Breadcb(UBFH *buffer, long (*get)(char *bytes, long length, void *data), void *data);

/* Boolean expressions, as Enduro/X evaluates them */
char *Bboolco(XATMI_TEXT expression);
int Bboolev(UBFH *buffer, char *tree);
double Bfloatev(UBFH *buffer, char *tree);
void Bboolpr(char *tree, FILE *file);
void Bboolprcb(char *tree, int (*put)(char *text, long length, void *data), void *data);
void Btreefree(char *tree);
/* Lets expressions that are compiled later call NAME() or NAME('argument'). NULL removes it. */
int Bboolsetcbf(XATMI_TEXT name, long (*function)(UBFH *buffer, char *name));
int Bboolsetcbf2(XATMI_TEXT name, long (*function)(UBFH *buffer, char *name, char *argument));

#ifdef __cplusplus
}
#endif

#include "xatmi_records.h"

#endif
