/* The baseline of the direct path: an echo over Unix sockets that parses nothing.
 * `bare_echo serve NAME` is a server with one thread; `bare_echo call NAME` is like
 * echo_client.c, but always sends 100 bytes. */
#define _POSIX_C_SOURCE 200809L
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

enum { WARM_UP_MS = 200, SOCKETS = 1024, BODY_BYTES = 100 };

static char bytes[4096];

static double now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static int serve(int listener) {
    struct pollfd all[SOCKETS] = {{listener, POLLIN, 0}};
    puts("ready");
    fflush(stdout);
    for (nfds_t count = 1; poll(all, count, -1) > 0 && count < SOCKETS;) {
        for (nfds_t i = 1; i < count; i++) {
            if (!all[i].revents) continue;
            ssize_t length = read(all[i].fd, bytes, sizeof bytes);
            if (length <= 0 || write(all[i].fd, bytes, (size_t)length) != length) all[i].fd = -1;
        }
        if (all[0].revents) all[count++] = (struct pollfd){accept(listener, NULL, NULL), POLLIN, 0};
    }
    return 1;
}

/* Returns calls a second. */
static double measure(int fd, double duration_ms) {
    char request[BODY_BYTES] = {0};
    double calls = 0, started = now_ms(), elapsed;
    for (; (elapsed = now_ms() - started) < duration_ms; calls++) {
        memcpy(request, &calls, sizeof calls);
        if (write(fd, request, BODY_BYTES) != BODY_BYTES) exit(1);
        if (read(fd, bytes, sizeof bytes) != BODY_BYTES || memcmp(request, bytes, BODY_BYTES))
            exit(1);
    }
    return calls / elapsed * 1e3;
}

int main(int count, char **arguments) {
    if (count != 3) return 2;
    struct sockaddr_un local = {.sun_family = AF_UNIX};
    snprintf(local.sun_path + 1, sizeof local.sun_path - 1, "%s", arguments[2]);
    const struct sockaddr *address = (const struct sockaddr *)&local;
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    if (strcmp(arguments[1], "serve") == 0)
        return bind(fd, address, sizeof local) || listen(fd, SOCKETS) || serve(fd);
    if (connect(fd, address, sizeof local) != 0) exit(1);
    double ms;
    while (scanf(" {\"load\":\"STRING\",\"durationMs\":%lf}", &ms) == 1) {
        measure(fd, WARM_UP_MS);
        printf("{\"callsPerSecond\":%.1f}\n", measure(fd, ms));
        fflush(stdout);
    }
    return close(fd);
}
