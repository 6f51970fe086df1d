/* The services of a worker, which may change while it runs. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

/* The index at which the name is, or would be inserted. */
static size_t index_of(const muster_worker *worker, const char *name) {
    size_t low = 0;
    for (size_t high = worker->service_count; low < high;) {
        size_t middle = (low + high) / 2;
        if (strcmp(worker->services[middle].name, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

muster_service *muster_find_service(const muster_worker *worker, const char *name) {
    size_t index = index_of(worker, name);
    bool is_there =
        index < worker->service_count && strcmp(worker->services[index].name, name) == 0;
    return is_there ? &worker->services[index] : NULL;
}

static void set_service(muster_worker *worker, const muster_service *service) {
    muster_service *entry = muster_find_service(worker, service->name);
    if (!entry) {
        size_t index = index_of(worker, service->name), count = worker->service_count++;
        worker->services = muster_allocated(realloc(worker->services, (count + 1) * sizeof *entry));
        entry = &worker->services[index];
        memmove(entry + 1, entry, (count - index) * sizeof *entry);
        entry->name = muster_allocated(strdup(service->name));
    }
    entry->handler = service->handler;
    entry->data = service->data;
}

static void remove_service(muster_worker *worker, const char *name) {
    muster_service *entry = muster_find_service(worker, name);
    if (!entry) return;
    free((char *)entry->name);
    size_t following = --worker->service_count - (size_t)(entry - worker->services);
    memmove(entry, entry + 1, following * sizeof *entry);
}

void muster_add_services(muster_worker *worker) {
    /* Backwards, so that the first of two with one name wins. */
    for (size_t i = worker->server.count; i-- > 0;)
        set_service(worker, &worker->server.services[i]);
}

void muster_free_services(muster_worker *worker) {
    for (size_t i = 0; i < worker->service_count; i++) free((char *)worker->services[i].name);
    free(worker->services);
}

/* Whether `muster serve` names the service, or a variant of it such as "greet@v2". */
static bool is_in_hello(const muster_worker *worker, const char *name) {
    const cJSON *names = cJSON_GetObjectItem(worker->client.current->greeting, "services");
    size_t length = strlen(name);
    for (const cJSON *each = names ? names->child : NULL; each; each = each->next) {
        const char *named = cJSON_IsString(each) ? each->valuestring : "";
        if (strncmp(named, name, length) == 0 && (!named[length] || named[length] == '@'))
            return true;
    }
    return !names;
}

static cJSON *service_names(const muster_worker *worker, bool wants_all) {
    cJSON *names = muster_array_of(NULL);
    for (size_t i = 0; i < worker->service_count; i++) {
        const char *name = worker->services[i].name;
        if (wants_all || is_in_hello(worker, name)) {
            cJSON_AddItemToArray(names, muster_allocated(cJSON_CreateString(name)));
        }
    }
    return names;
}

cJSON *muster_ready_services(const muster_worker *worker) {
    cJSON *names = service_names(worker, false);
    if (names->child || worker->has_advertised) return names;
    cJSON_Delete(names);
    return service_names(worker, true); /* The node rejects them and reports why. */
}

static muster_error *check_worker(const muster_client *client, const char *name) {
    if (!client || !name) return muster_missing(client ? "service name" : "client");
    return client->worker ? NULL : muster_error_new("BAD_REQUEST", "Only a worker offers services");
}

muster_error *muster_advertise(muster_client *client, const muster_service *service) {
    muster_error *error = check_worker(client, service ? service->name : NULL);
    if (error || !service) return error;
    if (!service->handler) return muster_missing("handler");
    muster_worker *worker = client->worker;
    pthread_mutex_lock(&client->mutex);
    bool is_new = !muster_find_service(worker, service->name);
    bool is_for_ready = !worker->is_ready && is_in_hello(worker, service->name);
    set_service(worker, service); /* A call may arrive before the node's answer. */
    pthread_mutex_unlock(&client->mutex);
    if (is_for_ready) return NULL;
    error = muster_ask_node(client, "advertise", service->name);
    pthread_mutex_lock(&client->mutex);
    if (!error) worker->has_advertised = true;
    if (error && is_new) remove_service(worker, service->name);
    pthread_mutex_unlock(&client->mutex);
    return error;
}

muster_error *muster_withdraw(muster_client *client, const char *name) {
    muster_error *error = check_worker(client, name);
    if (error) return error;
    muster_worker *worker = client->worker;
    pthread_mutex_lock(&client->mutex);
    bool is_known = muster_find_service(worker, name) != NULL;
    bool is_for_ready = !worker->is_ready && is_in_hello(worker, name);
    if (is_for_ready) remove_service(worker, name);
    pthread_mutex_unlock(&client->mutex);
    if (!is_known) {
        return muster_error_new("UNKNOWN_SERVICE", "This worker has no service \"%s\"", name);
    }
    if (is_for_ready || (error = muster_ask_node(client, "withdraw", name))) return error;
    /* The calls that came before the node's answer have their handler already. */
    pthread_mutex_lock(&client->mutex);
    remove_service(worker, name);
    pthread_mutex_unlock(&client->mutex);
    return NULL;
}
