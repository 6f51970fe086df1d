/* Records (C structures that a view describes), and buffers as text. Each of atmi.h, fml32.h, fml.h
 * and ubf.h includes this file, and gets its own section. The parameters are not const, so that a
 * program's own declarations in the vendors' style agree with these. */

#ifdef __cplusplus
extern "C" {
#endif

#if defined(MUSTER_ATMI_H) && !defined(MUSTER_RECORDS_ATMI)
#define MUSTER_RECORDS_ATMI

#ifndef X_COMMON
#define X_COMMON "X_COMMON"
#endif
#ifndef X_C_TYPE
#define X_C_TYPE "X_C_TYPE"
#endif
#ifndef TPEX_STRING
#define TPEX_STRING 1
#endif
#ifndef TPEX_NOCHANGE
#define TPEX_NOCHANGE 4
#endif

struct xatmi_fields;

int tpexport(char *buffer, long length, char *text, long *text_length, long flags);
int tpimport(char *text, long text_length, char **buffer, long *length, long flags);
int tpubftojson(struct xatmi_fields *buffer, char *json, int room);
int tpjsontoubf(struct xatmi_fields *buffer, char *json);
int tpviewtojson(char *record, char *view, char *json, int room, long flags);
/* Returns a buffer of tpalloc, and writes the name of its view to the 34 bytes at `view`. */
char *tpjsontoview(char *view, char *json);
#endif

#if defined(MUSTER_FML32_H) && !defined(MUSTER_RECORDS_FML32)
#define MUSTER_RECORDS_FML32

#ifndef VIEWTYPE32
#define VIEWTYPE32 "VIEW32"
#endif

/* Modes of Fvstof32 */
#ifndef FUPDATE
#define FUPDATE 1
#define FCONCAT 2
#define FJOIN 3
#define FOJOIN 4
#endif

/* Options of Fvopt32 */
#ifndef F_STOF
#define F_OFF 0
#define F_STOF 1
#define F_FTOS 2
#define F_BOTH 3
#endif

int Fvstof32(FBFR32 *buffer, char *record, int mode, char *view);
int Fvftos32(FBFR32 *buffer, char *record, char *view);
int Fvsinit32(char *record, char *view);
int Fvselinit32(char *record, char *member, char *view);
int Fvnull32(char *record, char *member, FLDOCC32 index, char *view);
int Fvopt32(char *member, int option, char *view);
long Fvneeded32(char *view);
void Fvrefresh32(void);
/* Like Fboolco32, Fboolev32 and Ffloatev32, with members in place of fields */
char *Fvboolco32(char *expression, char *view);
int Fvboolev32(char *record, char *tree, char *view);
double Fvfloatev32(char *record, char *tree, char *view);
#endif

#if (defined(MUSTER_FML1632_H) || defined(MUSTER_FML_H)) && !defined(MUSTER_RECORDS_FML)
#define MUSTER_RECORDS_FML

#ifndef VIEWTYPE
#ifdef MUSTER_FML_H
#define VIEWTYPE "VIEW"
#else
#define VIEWTYPE VIEWTYPE32
#endif
#endif
#define Fvstof Fvstof32
#define Fvftos Fvftos32
#define Fvsinit Fvsinit32
#define Fvselinit Fvselinit32
#define Fvnull Fvnull32
#define Fvopt Fvopt32
#define Fvneeded Fvneeded32
#define Fvrefresh Fvrefresh32
#define Fvboolco Fvboolco32
#define Fvboolev Fvboolev32
#define Fvfloatev Fvfloatev32
#endif

#if defined(MUSTER_UBF_H) && defined(BBADFLDID) && !defined(MUSTER_RECORDS_UBF)
#define MUSTER_RECORDS_UBF

#define BUPDATE FUPDATE
#define BCONCAT FCONCAT
#define BJOIN FJOIN
#define BOJOIN FOJOIN
#define B_OFF F_OFF
#define B_STOF F_STOF
#define B_FTOS F_FTOS
#define B_BOTH F_BOTH
#define BVACCESS_NOTNULL 1
#define NDRX_VIEW_NAME_LEN 33
#define NDRX_VIEW_CNAME_LEN 256

/* Enduro/X's programs have room for a view's whole name, and others for 16 bytes. */
#ifndef tptypes
#define tptypes xatmi_long_types
#endif
long xatmi_long_types(char *buffer, char *type, char *subtype);

typedef struct Bvnext_state {
    void *v, *vel; /* the view, and its next member or NULL */
} Bvnext_state_t;

#define Bvsinit Fvsinit32
#define Bvselinit Fvselinit32
#define Bvopt Fvopt32
#define Bvsizeof Fvneeded32
#define Bvrefresh Fvrefresh32
/* Also true beyond the count member. */
int Bvnull(char *record, char *member, BFLDOCC index, char *view);
int Bvstof(UBFH *buffer, char *record, int mode, char *view);
int Bvftos(UBFH *buffer, char *record, char *view);

/* Members by name, with conversion from or to `type` */
int CBvget(char *record, char *view, char *member, BFLDOCC index, char *value, BFLDLEN *length,
           int type, long flags);
char *CBvgetalloc(char *record, char *view, char *member, BFLDOCC index, int type, long flags,
                  BFLDLEN *extra);
int CBvchg(char *record, char *view, char *member, BFLDOCC index, char *value, BFLDLEN length,
           int type);
BFLDOCC Bvoccur(char *record, char *view, char *member, BFLDOCC *most, BFLDOCC *filled, long *size,
                int *type);
int Bvsetoccur(char *record, char *view, char *member, BFLDOCC count);
int Bvnext(Bvnext_state_t *state, char *view, char *member, int *type, BFLDOCC *most, long *size);

/* Whole records */
long Bvcpy(char *target, char *source, char *view);
int Bvcmp(char *first, char *first_view, char *second, char *second_view);
int Bvprint(char *record, char *view);
int Bvfprint(char *record, char *view, FILE *file);
int Bvextread(char *record, char *view, FILE *file);
#endif

#ifdef __cplusplus
}
#endif
