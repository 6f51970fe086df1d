/* The baseline: a libmuster worker that answers with the body. Its argument names the service. */
#include <muster.h>

static cJSON *reflect(muster_call *call, const cJSON *body, void *data) {
    (void)call, (void)data;
    return cJSON_Duplicate(body, true);
}

int main(int count, char **arguments) {
    return count == 2 ? muster_serve(&(muster_service){arguments[1], reflect, NULL}, 1) : 2;
}
