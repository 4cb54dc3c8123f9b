/* Decides which node writes the status of Gateways and routes, queues the objects that have
 * changed, and submits the writes. Each run has a budget, so that a change which affects every
 * route does not block the event loop. */
#include "gateway/controller.h"

#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/custom/object.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/kube/shoal.h"
#include "model/object/status_register.h"
#include "model/validation/canonical.h"
#include "service/floating.h"
#include "service/ingress.h"
#include "service/port_requests.h"
#include "src/core/gateway/status.h"
#include "store/hlc.h"
#include "store/objects.h"
#include "store/quarantine.h"

/* The work of one run: the Services to refresh, and the bytes to read. An object costs the size of
 * its status plus OBJECT_BYTES, and a certificate its size plus CERTIFICATE_BYTES. */
#define SERVICES_MAX      100
#define RUN_BYTES_MAX     ((size_t)64 << 10)
#define OBJECT_BYTES      ((size_t)2 << 10)
#define CERTIFICATE_BYTES ((size_t)8 << 10)
/* The pause after a run, which also combines the changes of one `apply`. It is longer after a run
 * that exceeded its budget. */
#define REST_MS           20
#define REST_BYTES_PER_MS ((size_t)8 << 10)
#define RETRY_MS          1000
#define WRITES_MAX        8
/* The maxItems of a Gateway's addresses in the specification. */
#define ADDRESSES_MAX 16
/* A Secret with the longest chain that the proxy accepts is smaller, even when it is encrypted. */
#define SECRET_BYTES_MAX ((size_t)256 << 10)

struct status_write {
    struct gateways *gateways;
    char key[MODEL_KEY_TEXT_BYTES_MAX]; /* Of the object; "" if the slot is free. */
};

struct gateways {
    uint64_t node;
    const struct secrets_host *host;
    bool is_in_use;       /* An object of the Gateway API has been seen. */
    bool has_seen_claims; /* Such an object or an Ingress has been seen. */
    bool is_writer;
    bool has_new_claims; /* Claims changed after `outranked` was filled. */
    boot_ms_t due_boot_ms, rest_boot_ms;
    /* The rest is used only by the writer. */
    uint64_t revision; /* See `services_each_changed_ingress`. */
    json_t *queue;     /* The keys of the objects to check, in order. */
    json_t *outranked; /* The keys in `queue` whose claims may need new dates. */
    json_t *addresses;
    struct status_write writes[WRITES_MAX];
};

struct status_run {
    struct gateways *gateways;
    const struct control_view *view;
    const struct services *services;
    size_t spent_bytes;
};

/* ---- Changes */

static void enqueue(void *context, const char *key)
{
    struct gateways *gateways = context;
    if (gateways->is_writer && model_gateway_kind_of(key) < MODEL_GATEWAY_KINDS_COUNT)
        json_object_set_new_nocheck(gateways->queue, key, json_true());
}

static bool affects_claims(const char *key)
{
    return string_has_prefix(key, "ingresses.networking.k8s.io/") ||
           string_has_prefix(key, "ingressclasses.networking.k8s.io/") ||
           model_gateway_kind_of(key) < MODEL_GATEWAY_KINDS_COUNT;
}

void gateways_object_changed(struct gateways *gateways, const struct store *store, const char *key,
                             boot_ms_t now_boot_ms)
{
    static const bool matters[MODEL_KINDS_COUNT] = {
        [MODEL_KIND_SERVICE] = true,      [MODEL_KIND_SECRET] = true,
        [MODEL_KIND_NAMESPACE] = true,    [MODEL_KIND_INGRESS] = true,
        [MODEL_KIND_INGRESSCLASS] = true, [MODEL_KIND_ADDRESSPOOL] = true};
    char subject[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *status =
        gateways->is_writer && model_status_is_key(key) ? store_object(store, key) : NULL;
    const bool has_claims = affects_claims(key);
    gateways->has_seen_claims |= has_claims;
    gateways->has_new_claims |= has_claims;
    if (status != NULL && model_status_subject(status->body, subject))
        key = subject;
    const bool is_gateway_api = model_gateway_kind_of(key) < MODEL_GATEWAY_KINDS_COUNT;
    gateways->is_in_use |= is_gateway_api;
    const struct model_kind_info *kind = gateways->is_in_use ? model_key_kind(key) : NULL;
    if (has_claims || is_gateway_api || (kind != NULL && matters[kind->kind]))
        gateways->due_boot_ms = now_boot_ms;
    enqueue(gateways, key);
}

void gateways_members_changed(struct gateways *gateways, boot_ms_t now_boot_ms)
{
    if (gateways->has_seen_claims)
        gateways->due_boot_ms = now_boot_ms;
}

/* ---- The cluster */

static bool is_first_in_order(const struct gateways *gateways, const struct control_view *view)
{
    const uint64_t seed = hash64_string(MODEL_GATEWAY_CONTROLLER, 0);
    for (size_t i = 0; i < view->members_count; i++)
        if (hash64_pair(seed, view->members[i].node) > hash64_pair(seed, gateways->node))
            return false;
    return true;
}

static void add_address(json_t *addresses, const char *ip)
{
    if (json_array_size(addresses) < ADDRESSES_MAX)
        json_array_append_new(addresses, json_pack("{s:s, s:s}", "type", "IPAddress", "value", ip));
}

/* Finds the addresses of the Ingresses. If they have changed, all objects are checked. */
static void find_addresses(struct status_run *run)
{
    struct gateways *gateways = run->gateways;
    char text[ADDRESS_TEXT_BYTES_MAX];
    size_t count = 0;
    const struct floating_address *floating = services_floating(run->services, &count);
    json_t *addresses = json_array();
    for (size_t i = 0; i < count; i++)
        if (floating[i].ingress)
            add_address(addresses, model_ipv4_format(floating[i].ip, text));
    const bool floats = json_array_size(addresses) > 0;
    for (size_t i = 0; i < run->view->members_count && !floats; i++)
        add_address(addresses, address_format_ip(run->view->members[i].record->address.ip, text));
    if (!json_equal(addresses, gateways->addresses))
        gateways->revision = 0;
    json_decref(gateways->addresses);
    gateways->addresses = addresses;
}

static bool has_certificate(void *context, const struct model_gateway_ref *ref)
{
    struct status_run *run = context;
    const struct secrets_host *host = run->gateways->host;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct error ignored = ERROR_INIT;
    struct model_key key;
    wall_ms_t begin_wall_ms, end_wall_ms;
    buf_auto_t chain = BUF_INIT;
    const struct store_object *object =
        model_key_set(&key, MODEL_KIND_SECRET, ref->namespace_name, ref->name)
            ? store_object(run->view->store, model_key_format(&key, text))
            : NULL;
    if (host == NULL || object == NULL || object->body.size_bytes > SECRET_BYTES_MAX)
        return host == NULL;
    run->spent_bytes += CERTIFICATE_BYTES + object->body.size_bytes;
    json_auto_t *secret = model_body_parse(object->body);
    if (host->open != NULL && host->open(host->context, text, secret, &ignored) < 0)
        return false;
    KUBE_LOCAL_TREE(secret, opened, secret);
    base64_decode(model_pairs_text(&opened->data, "tls.crt"), &chain);
    return model_pairs_text(&opened->data, "tls.key")[0] != '\0' &&
           host->read_validity(buf_text(&chain), &begin_wall_ms, &end_wall_ms);
}

/* ---- Writes */

/* Handles the result of a status write. The object is queued to be checked again, because it may
 * have changed while the write was in progress. */
static void on_written(void *user, struct instant now, enum error_code code, const char *message,
                       struct effects *effects)
{
    struct status_write *write = user;
    struct gateways *gateways = write->gateways;
    if (code != ERROR_NONE && code != ERROR_CONFLICT) {
        effects_trace(effects, "the status of %s was not written: %s", write->key, message);
        gateways->rest_boot_ms = now.boot_ms + RETRY_MS;
    }
    gateways->has_new_claims |= code != ERROR_NONE;
    enqueue(gateways, write->key);
    write->key[0] = '\0';
    gateways->due_boot_ms = now.boot_ms;
}

/* Returns the slot that has this key, or NULL. "" finds a free slot. */
static struct status_write *find_write(struct gateways *gateways, const char *key)
{
    for (size_t i = 0; i < WRITES_MAX; i++)
        if (string_equal(gateways->writes[i].key, key))
            return &gateways->writes[i];
    return NULL;
}

/* Builds the body that model/object/status_register.h describes. Takes ownership of `status`. */
static char *dump_status(const struct store_object *object, const struct store_object *stored,
                         json_t *status, size_t *ret_size_bytes)
{
    const struct kube_gateway_object *old = KUBE_OF(gateway_object, stored);
    const uint64_t revision =
        max_u64(object->version.hlc, stored != NULL ? stored->version.hlc : 0);
    const uint64_t after_ms = max_u64(hlc_wall_ms(revision), old->after + 1);
    json_auto_t *body =
        json_pack("{s:I, s:s, s:o*, s:s, s:o}", "after", (json_int_t)after_ms, "apiVersion",
                  KUBE_OF(gateway_object, object)->api_version, "metadata",
                  slice_parse(old->metadata), "object", object->key, "status", status);
    return model_dump_generated(body, ret_size_bytes);
}

static void check_object(struct status_run *run, const char *key, struct status_write *write,
                         const struct control_output *output)
{
    const struct store *store = run->view->store;
    const struct store_object *object = store_object(store, key);
    const struct gateway_report *report = services_gateway_report(run->services, key);
    char status_key[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    if (object == NULL || report == NULL || !model_status_key_of(key, object->uid, status_key))
        return;
    const struct store_object *stored = store_object(store, status_key);
    const bool counts =
        stored != NULL && !model_custom_status_is_superseded(object->body, stored->version.hlc);
    const struct bytes text = KUBE_OF(gateway_object, counts ? stored : object)->status;
    json_auto_t *old = slice_parse(text);
    run->spent_bytes += text.size_bytes;
    json_t *status =
        gateway_status_next(&(struct gateway_status_input){.report = report,
                                                           .old = old,
                                                           .generation = object->generation,
                                                           .now_wall_ms = run->view->now.wall_ms,
                                                           .addresses = run->gateways->addresses,
                                                           .has_certificate = has_certificate,
                                                           .context = run});
    MEM_AUTO char *body = status != NULL ? dump_status(object, stored, status, &size_bytes) : NULL;
    if (body == NULL || size_bytes > MODEL_STATUS_BYTES_MAX)
        return;
    TEXT_COPY(write->key, key);
    output->submit(output->context,
                   &(struct control_request){.verb = CONTROL_APPLY,
                                             .key = status_key,
                                             .body = {(const uint8_t *)body, size_bytes},
                                             .is_coordinated = true,
                                             .base_hlc = stored != NULL ? stored->version.hlc : 0,
                                             .companion_key = write->key,
                                             .companion_hlc = object->version.hlc,
                                             .reply = on_written,
                                             .user = write});
}

/* Records the dates that the object could not inherit when it was written. Returns true if that
 * has started a write. */
static bool write_dates(struct status_run *run, const char *key, struct status_write *write,
                        const struct control_output *output)
{
    const struct store_object *object = store_object(run->view->store, key);
    size_t size_bytes;
    if (json_object_del(run->gateways->outranked, key) != 0 || object == NULL)
        return false;
    run->spent_bytes += object->body.size_bytes;
    json_auto_t *json = model_body_parse(object->body);
    if (json == NULL ||
        !ingress_record_hosts(run->services, key, object->body, run->view->now.wall_ms, json))
        return false;
    MEM_AUTO char *body = model_dump_generated(json, &size_bytes);
    if (bytes_equal_string(object->body, body))
        return false;
    TEXT_COPY(write->key, key);
    output->submit(output->context,
                   &(struct control_request){.verb = CONTROL_APPLY,
                                             .key = key,
                                             .body = {(const uint8_t *)body, size_bytes},
                                             .is_coordinated = true,
                                             .base_hlc = object->version.hlc,
                                             .reply = on_written,
                                             .user = write});
    return true;
}

static void queue_outranked(struct gateways *gateways, const struct services *services)
{
    if (!gateways->has_new_claims)
        return;
    gateways->has_new_claims = false;
    json_decref(gateways->outranked);
    gateways->outranked = json_object();
    services_list_outranked(services, gateways->outranked);
    json_object_update(gateways->queue, gateways->outranked);
}

/* Returns true if it has stopped for lack of budget. */
static bool check_queued(struct status_run *run, const struct control_output *output)
{
    struct gateways *gateways = run->gateways;
    struct status_write *write;
    while (json_object_size(gateways->queue) > 0 && (write = find_write(gateways, "")) != NULL) {
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        if (run->spent_bytes >= RUN_BYTES_MAX)
            return true;
        TEXT_COPY(key, json_object_iter_key(json_object_iter(gateways->queue)));
        json_object_del(gateways->queue, key);
        run->spent_bytes += OBJECT_BYTES;
        store_enter(run->view->store, key);
        if (find_write(gateways, key) == NULL && !write_dates(run, key, write, output))
            check_object(run, key, write, output);
        store_leave(run->view->store);
    }
    return false;
}

void gateways_run(struct gateways *gateways, const struct control_view *view,
                  const struct control_output *output)
{
    struct status_run run = {.gateways = gateways, .view = view};
    const boot_ms_t now_boot_ms = view->now.boot_ms;
    gateways->is_writer = is_first_in_order(gateways, view);
    gateways->due_boot_ms = gateways->is_writer ? now_boot_ms : BOOT_MS_NEVER;
    if (!gateways->is_writer) {
        gateways->revision = 0;
        gateways->has_new_claims = true;
        json_object_clear(gateways->queue);
        return;
    }
    if (gateways->queue == NULL)
        gateways->queue = json_object();
    /* A node that lacks objects, or the minority of a partition, would write a wrong status. */
    if (!view->is_synced || view->is_minority) {
        gateways->rest_boot_ms = now_boot_ms + RETRY_MS;
        return;
    }
    run.services = view->services(view->context, SERVICES_MAX);
    if (run.services != NULL) {
        find_addresses(&run);
        queue_outranked(gateways, run.services);
        gateways->revision =
            services_each_changed_ingress(run.services, gateways->revision, enqueue, gateways);
        if (!check_queued(&run, output))
            gateways->due_boot_ms = BOOT_MS_NEVER;
    }
    gateways->rest_boot_ms = now_boot_ms + max_u64(REST_MS, run.spent_bytes / REST_BYTES_PER_MS);
}

boot_ms_t gateways_deadline(const struct gateways *gateways)
{
    return max_u64(gateways->due_boot_ms, gateways->rest_boot_ms);
}

struct gateways *gateways_new(uint64_t node, const struct secrets_host *host)
{
    struct gateways *gateways = MEM_NEW(struct gateways);
    *gateways = (struct gateways){.node = node, .host = host, .due_boot_ms = BOOT_MS_NEVER};
    for (size_t i = 0; i < WRITES_MAX; i++)
        gateways->writes[i].gateways = gateways;
    return gateways;
}

void gateways_free(struct gateways *gateways)
{
    json_decref(gateways->queue);
    json_decref(gateways->outranked);
    json_decref(gateways->addresses);
    mem_free(gateways);
}
