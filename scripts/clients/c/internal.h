/* Shared by the library's files, which include it first. Not installed. */
#ifndef MUSTER_INTERNAL_H
#define MUSTER_INTERNAL_H

#ifndef _POSIX_C_SOURCE
#define _POSIX_C_SOURCE 200809L
#endif

#include "muster.h"

#include <pthread.h>
#include <stdio.h>
#include <time.h>

/* A request that waits for its answer, on the stack of the thread that made it. */
typedef struct muster_waiting {
    struct muster_waiting *next;
    muster_call *parent;
    double id;
    cJSON *answer;
    bool is_lossy; /* see muster_decode */
} muster_waiting;

/* What the worker holds of one transaction. */
typedef struct muster_branch muster_branch;

typedef struct muster_worker {
    const muster_service *services;
    size_t service_count;
    FILE *input, *output;
    const cJSON *hello;
    bool is_transactional;
    const muster_hooks *hooks;

    pthread_mutex_t mutex; /* guards the fields below and the items of the lists */
    pthread_cond_t call_arrived, call_finished;
    muster_call *calls; /* waiting and running, oldest first */
    muster_waiting *requests;
    muster_branch *branches;
    double last_request_id;
    bool is_stopping;
} muster_worker;

struct muster_call {
    muster_call *next;
    muster_worker *worker;
    double id;
    cJSON *message;
    muster_branch *branch; /* or NULL */
    muster_error *error;
    pthread_cond_t changed; /* it was cancelled, got credit, or had a request answered */
    double sent, consumed;  /* bytes of chunks */
    cJSON *collected;       /* the chunks for a plain call */
    char *forward;          /* the service that takes the call over */
    bool is_lossy, is_running, is_cancelled;
};

/* error.c */

/* Aborts if an allocation failed; the node then starts another worker. */
void *muster_allocated(void *pointer);
muster_error *muster_error_from(const cJSON *message);

/* codec.c */

/* Parses a line, which it may change. `is_lossy` tells that a string did not fit a C string. */
cJSON *muster_decode(char *line, bool *is_lossy);
muster_error *muster_lossy_error(const char *code);
/* Writes and frees a message. Returns an error instead if it would not arrive unchanged. */
muster_error *muster_write(muster_worker *worker, cJSON *message);
cJSON *muster_new_message(const char *type);
/* Adds a value, which the object then owns, under a string literal. */
void muster_put(cJSON *object, const char *name, cJSON *value);
/* These return "" and 0 for a missing field. */
const char *muster_string_at(const cJSON *object, const char *name);
double muster_number_at(const cJSON *object, const char *name);

/* call.c */

/* Runs the handler and sends its answer. */
void muster_answer(muster_call *call);

/* participant.c */

/* Sets the call's branch, with the mutex held. It must see calls in order of arrival, or an abort
 * could overtake the call before it. */
void muster_enter_branch(muster_call *call);
/* Runs a handler, or a request of the node, and leaves the branch. */
cJSON *muster_run_in_branch(muster_call *call, cJSON *(*run_handler)(muster_call *));
/* After the last call: aborts work that has not voted, and leaves the rest prepared. */
void muster_end_branches(muster_worker *worker);

/* stream.c */

/* Takes what the handler returned, and returns the body of the reply. */
cJSON *muster_final_body(muster_call *call, cJSON *body);

/* worker.c */

/* Returns NOT_SUPPORTED if the node lacks a protocol extension, and otherwise NULL. */
muster_error *muster_require(const muster_worker *worker, const char *capability);

/* clock.c */

void muster_condition_init(pthread_cond_t *condition);
/* A deadline for a condition from muster_condition_init. */
struct timespec muster_after(int ms);

#endif
