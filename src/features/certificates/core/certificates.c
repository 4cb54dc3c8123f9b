/* Keeps an entry for each TLS Secret of each Ingress, and decides when to plan for it. */
#include "src/features/certificates/core/certificates.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/validation/name.h"
#include "service/ingress.h"
#include "shoal/core.h"
#include "src/core/step/hooks.h"
#include "src/features/certificates/model/acme.h"
#include "store/loops.h"
#include "store/quarantine.h"

/* The work of one run: the Services to refresh, and the bytes to decode. A plan costs the size of
 * its Ingress plus PLAN_BYTES. */
#define SERVICES_MAX  100
#define RUN_BYTES_MAX ((size_t)64 << 10)
#define PLAN_BYTES    ((size_t)8 << 10)
/* The pause after a run is about four times its duration. Each Secret of an Ingress decodes the
 * whole Ingress, so editing a large one could otherwise occupy a CPU. */
#define REST_BYTES_PER_MS ((size_t)8 << 10)
#define REST_MS_MAX       500

TREE_GENERATE_BY_STRING(certificate_tree, certificate, node, key)

/* ---- The table */

/* Queues the entry behind those that are already due, so that frequent changes starve none. */
static void mark(struct certificates *certificates, struct certificate *certificate)
{
    const boot_ms_t now_boot_ms = certificates->now_boot_ms;
    if (certificate->hold_boot_ms > now_boot_ms)
        certificate->due_boot_ms = certificate->hold_boot_ms;
    else if (certificate->due_boot_ms > now_boot_ms)
        certificate->due_boot_ms = now_boot_ms;
    certificates->due_boot_ms = now_boot_ms;
}

/* Returns the first entry whose key is not below `prefix`. */
static struct certificate *first_from(struct certificates *certificates, char *prefix)
{
    return RB_NFIND(certificate_tree, &certificates->tree, &(struct certificate){.key = prefix});
}

#define FOREACH_WITH_PREFIX(certificate, certificates, prefix)                                     \
    for ((certificate) = first_from(certificates, prefix);                                         \
         (certificate) != NULL && string_has_prefix((certificate)->key, prefix);                   \
         (certificate) = RB_NEXT(certificate_tree, NULL, certificate))

/* Adds the entry unless it exists, and makes it due. */
static void add(struct certificates *certificates, const char *namespace_name, const char *ingress,
                const char *secret)
{
    char key[sizeof(struct acme_subject)];
    TEXT_FORMAT(key, "%s/%s/%s", namespace_name, ingress, secret);
    struct certificate *certificate = first_from(certificates, key);
    if (certificate == NULL || !string_equal(certificate->key, key)) {
        certificate = MEM_NEW(struct certificate);
        struct acme_subject *subject = &certificate->subject;
        certificate->key = mem_strdup(key);
        certificate->due_boot_ms = BOOT_MS_NEVER;
        TEXT_COPY(subject->namespace_name, namespace_name);
        TEXT_COPY(subject->ingress, ingress);
        TEXT_COPY(subject->secret, secret);
        (void)acme_order_key(namespace_name, secret, certificate->order_key);
        (void)model_ingress_key(namespace_name, ingress, certificate->ingress_key);
        RB_INSERT(certificate_tree, &certificates->tree, certificate);
    }
    mark(certificates, certificate);
}

static void drop(struct certificates *certificates, struct certificate *certificate)
{
    RB_REMOVE(certificate_tree, &certificates->tree, certificate);
    buf_fini(&certificate->problem);
    buf_fini(&certificate->expiry_warning);
    mem_free(certificate->key);
    mem_free(certificate);
}

/* A Secret in another namespace is for that namespace to fill. */
static void add_secrets(struct certificates *certificates, const struct services *services,
                        const struct store_object *object)
{
    struct model_ingress ingress = {.certificates_count = 0};
    struct error ignored = ERROR_INIT; /* The Ingress's status reports the error. */
    struct arena arena;
    if (object == NULL)
        return;
    arena_init(&arena, 0);
    if (model_gateway_kind_of(object->key) == MODEL_GATEWAY)
        (void)services_ingress_routes(services, object->key, object->body, &arena, &ingress);
    else
        (void)model_ingress_decode(object->body, &ingress, &ignored);
    for (size_t i = 0; i < ingress.certificates_count; i++) {
        const struct model_ingress_certificate *entry = &ingress.certificates[i];
        if (model_may_be_name(&model_kind_secret, entry->secret) &&
            string_equal(entry->secret_namespace, ingress.namespace_name))
            add(certificates, ingress.namespace_name, ingress.name, entry->secret);
    }
    model_ingress_fini(&ingress);
    arena_fini(&arena);
}

/* ---- Changes */

/* Marks the entries of a namespace that are for this Secret or this Ingress. */
static void mark_in_namespace(struct certificates *certificates, const char *namespace_name,
                              const char *ingress, const char *secret)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct certificate *certificate;
    TEXT_FORMAT(prefix, "%s/%s%s", namespace_name, ingress, ingress[0] != '\0' ? "/" : "");
    FOREACH_WITH_PREFIX(certificate, certificates, prefix)
    {
        if (secret[0] == '\0' || string_equal(certificate->subject.secret, secret))
            mark(certificates, certificate);
    }
}

static void mark_ingress(void *context, const char *text)
{
    const enum model_gateway_kind kind = model_gateway_kind_of(text);
    char name[MODEL_INGRESS_NAME_BYTES];
    struct model_key key;
    if ((kind < MODEL_GATEWAY_KINDS_COUNT && kind != MODEL_GATEWAY) ||
        !model_ingress_name(text, name) || !model_key_parse(text, &key))
        return;
    mark_in_namespace(context, key.namespace_name, name, "");
    add(context, key.namespace_name, name, "");
}

/* An order has an entry even if its Ingress is gone, so that it gets deleted. */
static void mark_order(struct certificates *certificates, const struct store_object *order)
{
    struct acme_subject subject;
    if (!acme_order_subject(order, &subject))
        return;
    add(certificates, subject.namespace_name, subject.ingress, subject.secret);
    mark_in_namespace(certificates, subject.namespace_name, "", subject.secret);
}

static void acme_all_changed(void *state, boot_ms_t now_boot_ms)
{
    struct certificates *certificates = state;
    if (certificates->host == NULL)
        return;
    certificates->must_list_all = true;
    certificates->due_boot_ms = now_boot_ms;
}

static void acme_object_changed(void *state, const struct store *store, const char *key,
                                boot_ms_t now_boot_ms)
{
    struct certificates *certificates = state;
    static const enum role {
        UNRELATED,
        SECRET,
        INGRESS,
        ORDER,
        SETTING
    } roles[MODEL_KINDS_COUNT] = {
        [MODEL_KIND_SECRET] = SECRET,        [MODEL_KIND_INGRESS] = INGRESS,
        [MODEL_KIND_ACMEORDER] = ORDER,      [MODEL_KIND_ACMEISSUER] = SETTING,
        [MODEL_KIND_INGRESSCLASS] = SETTING,
    };
    struct model_key parsed;
    if (certificates->host == NULL || !model_key_parse(key, &parsed))
        return;
    const enum model_gateway_kind kind = model_gateway_kind_of(key);
    const enum role role = kind == MODEL_GATEWAY         ? INGRESS
                           : kind == MODEL_GATEWAY_CLASS ? SETTING
                                                         : roles[parsed.kind];
    certificates->now_boot_ms = now_boot_ms;
    if (role == SECRET && string_equal(parsed.namespace_name, MODEL_ACME_SECRETS_NAMESPACE))
        acme_all_changed(certificates, now_boot_ms); /* An ACMEIssuer may use this Secret. */
    else if (role == SECRET)
        mark_in_namespace(certificates, parsed.namespace_name, "", parsed.name);
    else if (role == INGRESS)
        mark_ingress(certificates, key);
    else if (role == ORDER)
        mark_order(certificates, store_object(store, key));
    else if (role == SETTING)
        acme_all_changed(certificates, now_boot_ms);
}

static void acme_members_changed(void *state, boot_ms_t now_boot_ms)
{
    struct certificates *certificates = state;
    if (RB_EMPTY(&certificates->tree))
        return;
    certificates->may_take_over = true;
    certificates->due_boot_ms = now_boot_ms;
}

static void list_all(struct certificates *certificates, const struct store *store)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    STORE_OBJECTS_FOREACH (object, store, model_key_prefix(&model_kind_ingress, NULL, prefix))
        mark_ingress(certificates, object->key);
    STORE_OBJECTS_FOREACH (object, store, model_gateway_kinds[MODEL_GATEWAY].key_prefix)
        mark_ingress(certificates, object->key);
    STORE_OBJECTS_FOREACH (object, store, model_key_prefix(&model_kind_acmeorder, NULL, prefix))
        mark_order(certificates, object);
}

/* Marks the entries whose step has been waiting for a coordinator that this node now replaces. */
static void take_over(struct certificates *certificates, const struct control_view *view)
{
    struct certificate *certificate;
    RB_FOREACH (certificate, certificate_tree, &certificates->tree)
        if (certificate->is_deferred &&
            view->coordinator(view->context, certificate->order_key) == certificates->node)
            mark(certificates, certificate);
}

static void free_ended_tasks(struct certificates *certificates)
{
    for (size_t i = 0; i < ACME_TASKS_MAX; i++) {
        struct certificate_task *task = &certificates->tasks[i];
        if (!task->has_ended)
            continue;
        const struct acme_subject *subject = &task->certificate->subject;
        mark_in_namespace(certificates, subject->namespace_name, "", subject->secret);
        task->certificate = NULL;
        task->has_ended = false;
    }
}

/* ---- Running */

/* Returns a free task. Returns NULL if there is none, or if one already works on this order. */
static struct certificate_task *find_task(struct certificates *certificates,
                                          const struct certificate *certificate)
{
    struct certificate_task *free_task = NULL;
    for (size_t i = 0; i < ACME_TASKS_MAX; i++) {
        struct certificate_task *task = &certificates->tasks[i];
        if (task->certificate == NULL)
            free_task = task;
        else if (string_equal(task->certificate->order_key, certificate->order_key))
            return NULL;
    }
    return free_task;
}

/* Returns the entry that has been due the longest and can be worked on, or else the next to become
 * due, or NULL. */
static struct certificate *find_next(struct certificates *certificates)
{
    struct certificate *certificate, *next = NULL;
    RB_FOREACH (certificate, certificate_tree, &certificates->tree)
        if ((next == NULL || certificate->due_boot_ms < next->due_boot_ms) &&
            find_task(certificates, certificate) != NULL)
            next = certificate;
    return next;
}

/* Returns the cost in bytes. */
static size_t work_on(struct certificates *certificates, struct certificate *certificate,
                      const struct acme_node *node, const struct control_output *output)
{
    const struct store *store = node->view->store;
    const struct store_object *ingress = store_object(store, certificate->ingress_key);
    bool is_needed = false;
    store_enter(store, certificate->ingress_key);
    if (certificate->subject.secret[0] == '\0')
        add_secrets(certificates, node->services, ingress);
    else
        is_needed =
            certificate_advance(certificate, find_task(certificates, certificate), node, output);
    store_leave(store);
    if (!is_needed)
        drop(certificates, certificate);
    return PLAN_BYTES + (ingress != NULL ? ingress->body.size_bytes : 0);
}

static void acme_run(void *state, const struct core *core, const struct control_view *view,
                     const struct control_output *output)
{
    struct certificates *certificates = state;
    struct acme_node node = {.id = certificates->node, .view = view, .host = certificates->host};
    const boot_ms_t now_boot_ms = certificates->now_boot_ms = view->now.boot_ms;
    struct certificate *next;
    size_t run_bytes = 0;
    if (certificates->must_list_all)
        list_all(certificates, view->store);
    if (certificates->may_take_over)
        take_over(certificates, view);
    certificates->must_list_all = certificates->may_take_over = false;
    if (!RB_EMPTY(&certificates->tree))
        node.services = view->services(view->context, SERVICES_MAX);
    if (node.services != NULL) /* An Ingress may have gained or lost a host. */
        certificates->ingress_revision = services_each_changed_ingress(
            node.services, certificates->ingress_revision, mark_ingress, certificates);
    for (;;) {
        free_ended_tasks(certificates);
        next = find_next(certificates);
        if (next == NULL || next->due_boot_ms > now_boot_ms || node.services == NULL ||
            run_bytes >= RUN_BYTES_MAX)
            break;
        run_bytes += work_on(certificates, next, &node, output);
    }
    uint64_t rest_ms = 1 + run_bytes / REST_BYTES_PER_MS;
    certificates->rest_boot_ms = now_boot_ms + (rest_ms < REST_MS_MAX ? rest_ms : REST_MS_MAX);
    certificates->due_boot_ms = next != NULL ? next->due_boot_ms : BOOT_MS_NEVER;
}

static boot_ms_t acme_deadline(const void *state)
{
    const struct certificates *certificates = state;
    return certificates->due_boot_ms > certificates->rest_boot_ms ? certificates->due_boot_ms
                                                                  : certificates->rest_boot_ms;
}

void core_each_certificate(const struct core *core, const char *ingress,
                           acme_certificate_visit *visit, void *context)
{
    struct certificates *certificates = core_feature_state(core, &certificates_core);
    char prefix[MODEL_KEY_TEXT_BYTES_MAX] = "";
    struct certificate *certificate;
    if (ingress != NULL)
        TEXT_FORMAT(prefix, "%s/", ingress);
    FOREACH_WITH_PREFIX(certificate, certificates, prefix)
    {
        const struct acme_subject *subject = &certificate->subject;
        visit(context,
              &(struct acme_certificate){.namespace_name = subject->namespace_name,
                                         .ingress = subject->ingress,
                                         .secret = subject->secret,
                                         .expires_wall_ms = certificate->expires_wall_ms,
                                         .is_ordering = certificate->is_ordering,
                                         .problem = buf_text(&certificate->problem),
                                         .expiry_warning = buf_text(&certificate->expiry_warning)});
    }
}

/* Without `config->secrets`, the controller does nothing. */
static void *acme_new(const struct core_config *config)
{
    struct certificates *certificates = MEM_NEW(struct certificates);
    certificates->node = config->self.node;
    certificates->host = config->secrets;
    certificates->due_boot_ms = BOOT_MS_NEVER;
    buf_append_bytes(&certificates->node_name, config->self.name);
    for (size_t i = 0; i < ACME_TASKS_MAX; i++)
        certificates->tasks[i].certificates = certificates;
    return certificates;
}

static void acme_free(void *state)
{
    struct certificates *certificates = state;
    for (size_t i = 0; i < ACME_TASKS_MAX; i++)
        acme_plan_fini(&certificates->tasks[i].plan);
    while (!RB_EMPTY(&certificates->tree))
        drop(certificates, RB_ROOT(&certificates->tree));
    buf_fini(&certificates->node_name);
    mem_free(certificates);
}

const struct core_hooks certificates_core = {
    .create = acme_new,
    .destroy = acme_free,
    .object_changed = acme_object_changed,
    .members_changed = acme_members_changed,
    .keys_changed = acme_all_changed,
    .take_event = acme_take_event,
    .deadline = acme_deadline,
    .run = acme_run,
};
