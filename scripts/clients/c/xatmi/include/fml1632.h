/* Lets a program that was written for 16-bit FML use FML32. It must allocate FMLTYPE. */
#ifndef MUSTER_FML1632_H
#define MUSTER_FML1632_H

#include "fml32.h"

#define FBFR FBFR32
#define FLDID FLDID32
#define FLDLEN FLDLEN32
#define FLDOCC FLDOCC32
#ifndef FMLTYPE
#define FMLTYPE FMLTYPE32
#endif
#ifndef MAXFBLEN
#define MAXFBLEN MAXFBLEN32
#endif
#define Ferror Ferror32
#define Falloc Falloc32
#define Frealloc Frealloc32
#define Ffree Ffree32
#define Finit Finit32
#define Fneeded Fneeded32
#define Fsizeof Fsizeof32
#define Fused Fused32
#define Funused Funused32
#define Fielded Fielded32
#define Findex Findex32
#define Funindex Funindex32
#define Frstrindex Frstrindex32
#define Fidxused Fidxused32
#define Fadd Fadd32
#define Fappend Fappend32
#define Fchg Fchg32
#define Fget Fget32
#define Fgetlast Fgetlast32
#define Fgetalloc Fgetalloc32
#define Ffind Ffind32
#define Fvals Fvals32
#define Fvall Fvall32
#define Ffindlast Ffindlast32
#define Ffindocc Ffindocc32
#define Fdel Fdel32
#define Fdelall Fdelall32
#define Fpres Fpres32
#define Flen Flen32
#define Foccur Foccur32
#define Fnum Fnum32
#define Fnext Fnext32
#define Fcpy Fcpy32
#define Fconcat Fconcat32
#define Fupdate Fupdate32
#define Fjoin Fjoin32
#define Fojoin Fojoin32
#define Fproj Fproj32
#define Fprojcpy Fprojcpy32
#define Fdelete Fdelete32
#define Fcmp Fcmp32
#define CFadd CFadd32
#define CFchg CFchg32
#define CFget CFget32
#define CFgetalloc CFgetalloc32
#define CFfind CFfind32
#define CFfindocc CFfindocc32
#define Ftypcvt Ftypcvt32
#define Fadds Fadds32
#define Fchgs Fchgs32
#define Fgets Fgets32
#define Fgetsa Fgetsa32
#define Ffinds Ffinds32
#define Fprint Fprint32
#define Ffprint Ffprint32
#define Fextread Fextread32
#define Fwrite Fwrite32
#define Fread Fread32
#define Fldid Fldid32
#define Fname Fname32
#define Fmkfldid Fmkfldid32
#define Fldno Fldno32
#define Fldtype Fldtype32
#define Ftype Ftype32
#define Fstrerror Fstrerror32
#define F_error F_error32
#ifndef Fchksum
#define Fchksum Fchksum32
#endif
#ifndef Fmove
#define Fmove Fmove32
#endif
#ifndef Fidnm_unload
#define Fidnm_unload Fidnm_unload32
#endif
#ifndef Fnmid_unload
#define Fnmid_unload Fnmid_unload32
#endif
#ifndef Fboolco
#define Fboolco Fboolco32
#endif
#ifndef Fboolev
#define Fboolev Fboolev32
#endif
#ifndef Ffloatev
#define Ffloatev Ffloatev32
#endif
#ifndef Fboolpr
#define Fboolpr Fboolpr32
#endif

#include "xatmi_records.h"

#endif
