/* Admits the pods, Jobs and PVCs that the core's controllers create (docs/adr/0114). */
#include "src/api/admission/controller_objects.h"

#include <stdio.h>
#include <string.h>

#include "api/token.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/share.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/pod/scheduling.h"
#include "model/validation/status.h"
#include "src/api/admission/chain.h"
#include "src/api/admission/defaults.h"
#include "src/api/admission/plugins.h"
#include "src/api/admission/port_conflicts.h"
#include "src/api/admission/runtime_classes.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/trust.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/pod_defaults.h"

/* The message is replicated, and shown in a condition and an Event. */
#define MESSAGE_BYTES_MAX 900

struct creation {
    LIST_ENTRY(creation) link;
    struct api *api;
    uint64_t ticket;
    boot_ms_t expires_boot_ms;
    struct model_key key;
    struct buf body;             /* The object that the controller wants to create. */
    struct model_object mutated; /* Zeroed unless a webhook has changed it. */
    json_t *user_info;
    struct admission_chain *chain; /* NULL while its result is handled. */
    bool is_incomplete;
};

static void creation_free(struct creation *creation)
{
    LIST_REMOVE(creation, link);
    if (creation->chain != NULL)
        admission_cancel(creation->chain);
    buf_fini(&creation->body);
    model_object_fini(&creation->mutated);
    json_decref(creation->user_info);
    mem_free(creation);
}

void creations_free(struct api *api)
{
    while (!LIST_EMPTY(&api->creations))
        creation_free(LIST_FIRST(&api->creations));
}

static struct bytes mutated_body(const struct creation *creation)
{
    return model_object_body(&creation->mutated);
}

/* Responds to the core, and frees the creation. `problem` is NULL if it is allowed. */
static void finish(struct creation *creation, const char *problem)
{
    const struct api_host *host = &creation->api->host;
    struct admit_response response = {.ticket = creation->ticket,
                                      .is_incomplete = creation->is_incomplete};
    struct model_object mutated = creation->mutated;
    json_auto_t *message = NULL;
    if (problem != NULL) {
        message = present_text(
            (struct bytes){(const uint8_t *)problem, strnlen(problem, MESSAGE_BYTES_MAX)});
        response.message = json_text(message);
    } else {
        response.object = mutated_body(creation);
    }
    creation->mutated = (struct model_object){.canonical = NULL};
    creation_free(creation); /* First, because the core may request another admission. */
    host->report(host->context,
                 &(struct event){.kind = EVENT_ADMIT_RESPONSE, .admitted = &response});
    model_object_fini(&mutated);
}

/* Runs one phase on the object as Kubernetes would show it. */
static void start(struct creation *creation, enum admission_phase phase, admission_done done)
{
    struct api *api = creation->api;
    const struct model_kind_info *kind = model_kind_info(creation->key.kind);
    struct model_issues issues;
    json_auto_t *json =
        model_body_parse(creation->mutated.canonical != NULL ? mutated_body(creation)
                                                             : bytes_of_buf(&creation->body));
    json_auto_t *object = admission_decode(api, kind, json, MODEL_UNKNOWN_DROPPED, &issues);
    if (kind->standalone)
        pod_defaults_add(api, creation->key.namespace_name, json_object_get(object, "spec"));
    present_implied(kind, object);
    json_object_set_new(object, "status", json_object());
    model_status_normalize(kind->api_version, kind->name, object);
    if (phase == ADMISSION_VALIDATE)
        json_object_set_new(json_object_get(object, "metadata"), "name",
                            json_string(creation->key.name));
    const struct model_admission_request request = {
        .operation = "CREATE",
        .api_version = kind->api_version,
        .resource = kind->plural,
        .subresource = "",
        .kind_api_version = kind->api_version,
        .kind = kind->name,
        .namespace_name = creation->key.namespace_name,
        .name = field_text(object, "metadata.name"),
        .object = object,
        .options = json_pack("{s:s, s:s}", "kind", "CreateOptions", "apiVersion", "meta.k8s.io/v1"),
        .user_info = creation->user_info,
        .tenant = share_tenant(bytes_of_string(creation->key.namespace_name))};
    creation->chain = admission_start(api, phase, &request, done, creation);
    model_issues_fini(&issues);
    json_decref(request.options);
}

/* ---- Checking what the mutating webhooks returned */

static void append_errors(const struct model_issues *issues, struct buf *problem)
{
    for (size_t i = 0; i < issues->count; i++) {
        if (issues->items[i].warning)
            continue;
        buf_append_text(problem, problem->size_bytes > 0 ? "; " : "");
        model_issue_format(&issues->items[i], NULL, problem);
    }
}

/* The controller finds its objects by these fields. */
static void check_identity(const json_t *before, const json_t *after, struct buf *problem)
{
    static const char *const paths[] = {"metadata.name", "metadata.namespace",
                                        "metadata.generateName", "metadata.ownerReferences"};
    for (size_t i = 0; i < ARRAY_LENGTH(paths) && problem->size_bytes == 0; i++) {
        const json_t *was = field_at(before, paths[i]), *is = field_at(after, paths[i]);
        if (was != is && !json_equal(was, is))
            buf_printf(problem, "%s: cannot be changed in an object that a controller creates",
                       paths[i]);
    }
}

/* Validates `json`, which it modifies, and sets `creation->mutated`. */
static void load(struct creation *creation, json_t *json, struct buf *problem)
{
    struct api *api = creation->api;
    const struct resource_path path = {.kind = model_kind_info(creation->key.kind),
                                       .namespace_name = creation->key.namespace_name};
    struct model_issues issues;
    struct model_object object;
    json_object_del(json, "shoal");
    json_object_del(json, "status");
    json_object_set_new(json_object_get(json, "metadata"), "name", json_string(creation->key.name));
    if (path.kind->standalone)
        pod_defaults_remove(api, path.namespace_name, NULL, json_object_get(json, "spec"));
    limitranges_complete(api, &path, json);
    runtime_class_complete(api, &path, json);
    if (model_load_json_as(json, path.namespace_name, MODEL_UNKNOWN_DROPPED, &object, &issues) ==
        0) {
        creation->mutated = object;
        limitranges_check(api, &object, &issues);
    }
    append_errors(&issues, problem);
    if (creation->mutated.canonical == NULL && problem->size_bytes == 0)
        buf_append_text(problem, "the object is invalid");
    model_issues_fini(&issues);
}

/* A template that is older than the confinement of its namespace keeps what it has. */
static void check_privileges(const struct creation *creation, struct buf *problem)
{
    struct api *api = creation->api;
    const char *name = creation->key.namespace_name;
    const struct bytes before = bytes_of_buf(&creation->body), after = mutated_body(creation);
    const struct store_object *namespace =
        lookup_get(api->host.core, &model_kind_namespace, "", name);
    struct model_issues issues = {.items = NULL};
    buf_auto_t had = BUF_INIT, has = BUF_INIT, lacked = BUF_INIT, lacks = BUF_INIT;
    const struct model_pod_security enforced = model_pod_security_of(
        namespace != NULL ? namespace->body : (struct bytes){.data = NULL}, "enforce");
    const enum model_excess was = trust_excess(api, name, before, &had, &lacked);
    const bool gains = trust_excess(api, name, after, &has, &lacks) > was ||
                       (was != MODEL_EXCESS_ROOT && lacks.size_bytes > 0 &&
                        !bytes_equal(bytes_of_buf(&lacked), bytes_of_buf(&lacks)));
    if (model_pod_security_check(after, &enforced, false, &issues) > 0)
        append_errors(&issues, problem);
    else if (!trust_is_granted(api, name) &&
             (gains || exposure_is_gained(api, before, after, problem)))
        buf_printf(problem, "%s; to let webhooks add this, label the namespace " TRUST_LABEL,
                   gains ? buf_text(&has) : "");
    model_issues_fini(&issues);
}

/* ---- The phases */

static void on_validated(void *user, const struct admission_result *result)
{
    struct creation *creation = user;
    creation->chain = NULL;
    creation->is_incomplete |= result->failure != NULL && !result->is_denial;
    finish(creation, result->failure != NULL ? field_text(result->failure, "message") : NULL);
}

static void on_mutated(void *user, const struct admission_result *result)
{
    struct creation *creation = user;
    const struct model_kind_info *kind = model_kind_info(creation->key.kind);
    buf_auto_t problem = BUF_INIT, message = BUF_INIT;
    creation->chain = NULL;
    /* Without an ignored mutation, a replacement would lack its sidecar, or be denied for that. */
    creation->is_incomplete = result->has_ignored_failure;
    if (result->failure != NULL) {
        on_validated(creation, result);
        return;
    }
    /* Clients update or bind a held pod, so it is stored even if no webhook has changed it. */
    if (result->object != NULL ||
        (kind->standalone && model_pod_hold_of(bytes_of_buf(&creation->body)) != MODEL_HOLD_NONE)) {
        json_auto_t *before = model_body_parse(bytes_of_buf(&creation->body));
        json_auto_t *after = model_json_copy(result->object != NULL ? result->object : before);
        check_identity(before, after, &problem);
        if (problem.size_bytes == 0)
            load(creation, after, &problem);
        if (problem.size_bytes == 0 && kind->pod_keys != NULL)
            check_privileges(creation, &problem);
    }
    if (problem.size_bytes == 0) {
        start(creation, ADMISSION_VALIDATE, on_validated);
    } else {
        buf_printf(&message, "the %s that the mutating webhooks returned is rejected: %s",
                   kind->name, buf_text(&problem));
        finish(creation, buf_text(&message));
    }
}

void api_admit(struct api *api, const struct effect *effect)
{
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    struct access_user user = {.role = ACCESS_NONE};
    struct creation *creation = NULL, *next = NULL;
    struct model_key key;
    /* The core limits its requests, but does not count those that it has given up. */
    for (creation = LIST_FIRST(&api->creations); creation != NULL; creation = next) {
        next = LIST_NEXT(creation, link);
        if (creation->expires_boot_ms <= now_boot_ms)
            creation_free(creation);
    }
    if (!model_key_parse((const char *)effect->key.data, &key))
        return;
    TEXT_FORMAT(user.name, TOKEN_ACCOUNT "kube-system:%s", (const char *)effect->text.data);
    creation = MEM_NEW(struct creation);
    *creation = (struct creation){.api = api,
                                  .ticket = effect->request,
                                  .expires_boot_ms = now_boot_ms + effect->duration_ms,
                                  .key = key,
                                  .user_info = access_present_user(&user)};
    buf_append(&creation->body, effect->body.data, effect->body.size_bytes);
    LIST_INSERT_HEAD(&api->creations, creation, link);
    start(creation, ADMISSION_MUTATE, on_mutated);
}
