/* The switch that `buildserver -r PostgreSQL` links. */
#ifndef MUSTER_XATMI_POSTGRESQL_H
#define MUSTER_XATMI_POSTGRESQL_H

#ifdef __cplusplus
extern "C" {
#endif

extern struct xa_switch_t xatmi_postgresql_switch;

/* Returns the PGconn of the thread's transaction, or one for work outside a transaction. Do not
 * close it. Returns NULL with TPENOENT in a program without the switch, or with TPERMERR. */
void *tpgetconn(void);

#ifdef __cplusplus
}
#endif

#endif
