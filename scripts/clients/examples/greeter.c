/* A service: muster serve greet -- ./greeter
 *
 *     cc greeter.c -o greeter $(pkg-config --cflags --libs muster)
 */
#include <muster.h>
#include <stdio.h>

static cJSON *greet(muster_call *call, const cJSON *body, void *data) {
    (void)data;
    if (!cJSON_IsString(body)) return muster_fail(call, "BAD_REQUEST", "The name must be a string");
    char text[256];
    if (snprintf(text, sizeof text, "Hello %s, says C", body->valuestring) >= (int)sizeof text) {
        return muster_fail(call, "BAD_REQUEST", "The name is too long");
    }
    return cJSON_CreateString(text);
}

int main(void) {
    const muster_service services[] = {{"greet", greet, NULL}};
    return muster_serve(services, 1);
}
