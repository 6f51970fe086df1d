/* Direct calls whose body is bytes instead of JSON. Only libxatmi uses them. Not installed. */
#ifndef MUSTER_FRAMES_H
#define MUSTER_FRAMES_H

#include "muster.h"

enum { FRAME_TYPE_BYTES = 8 };

/* A typed buffer. A received frame is one allocation together with its bytes. */
typedef struct muster_frame {
    char type[FRAME_TYPE_BYTES + 1]; /* empty if there is no buffer */
    int64_t code;                    /* the user return code of a reply */
    const char *bytes;
    size_t length;
} muster_frame;

/* How a call has ended. The caller frees the one field that is set. */
typedef struct muster_result {
    muster_frame *frame;
    cJSON *reply;
    muster_error *error;
} muster_result;

/* direct_client.c */

/* Makes a call if the client has a ticket that takes frames. Returns false if the call has not
 * started: `options` then has the time that is left, for muster_request. */
bool muster_request_frame(muster_client *client, const char *service, const muster_frame *request,
                          muster_options *options, muster_result *result);

/* worker.c */

/* Like muster_run. The calls of services with that handler may be frames, and then have no body. */
int muster_run_with_frames(const muster_server *server, muster_handler handler);

/* call.c */

/* The call's frame, or NULL. */
const muster_frame *muster_frame_of(const muster_call *call);
/* Gives the message of a frame the body and metadata that it has as JSON, and takes both. */
void muster_add_body(muster_call *call, cJSON *body, cJSON *meta);

/* answer.c */

/* Answers a call that came as a frame, after which its handler returns NULL. Returns false if the
 * reply must be JSON, for example because the node has adopted the call. */
bool muster_reply_with_frame(muster_call *call, const muster_frame *reply);

#endif
