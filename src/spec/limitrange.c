#include "spec/limitrange.h"

#include <string.h>

#include "amounts.h"
#include "base/buf.h"
#include "base/jsontext.h"
#include "base/podrules.h"
#include "check.h"
#include "decode.h"
#include "json.h"
#include "names.h"
#include "spec/field.h"

static const char *const lists[] = {"initContainers", "containers"};

/* Returns the object at `key`, creating it if it is missing. Returns NULL if the value is not an
 * object. */
static json_t *part(json_t *object, const char *key)
{
    json_t *value = json_object_get(object, key);
    if (value == NULL && json_is_object(object)) {
        value = spec_json_made(json_object());
        spec_json_put(object, key, value);
    }
    return json_is_object(value) ? value : NULL;
}

/* ---- defaults */

static void note(struct buf *notes, const char *resource, const char *what, const json_t *container)
{
    const char *name = spec_json_text(container, "name");
    buf_printf(notes, "%s%s %s for container %s", notes->size_bytes > 0 ? "; " : "", resource, what,
               name != NULL ? name : "");
}

/* Adds the missing `defaults` to `list`. Skips resources in `given`, the user's limits, because a
 * limit also sets the request. */
static void fill(json_t *container, json_t *defaults, const char *list, const json_t *given,
                 struct buf *notes)
{
    const char *resource = NULL;
    json_t *amount = NULL;
    json_object_foreach(defaults, resource, amount)
    {
        json_t *amounts = part(part(container, "resources"), list);
        if (amounts == NULL || json_object_get(amounts, resource) != NULL ||
            json_object_get(given, resource) != NULL)
            continue;
        spec_json_put(amounts, resource, json_incref(amount));
        note(notes, resource, strcmp(list, "limits") == 0 ? "limit" : "request", container);
    }
}

static void complete_container(const json_t *item, json_t *container, struct buf *notes)
{
    json_t *given = json_copy(field_at(container, "resources.limits"));
    fill(container, json_object_get(item, "default"), "limits", NULL, notes);
    fill(container, json_object_get(item, "defaultRequest"), "requests", given, notes);
    json_decref(given);
}

static void annotate(json_t *pod, const char *text)
{
    json_t *annotations = part(part(pod, "metadata"), "annotations");
    if (annotations != NULL)
        spec_json_put(annotations, SPEC_ANNOTATION_LIMITS, json_string(text));
}

void spec_limitrange_complete(const json_t *range, const struct spec_kind_info *info,
                              json_t *document)
{
    json_t *pod = spec_pod_template(info, document);
    const json_t *items = field_at(range, "spec.limits");
    struct buf notes = BUF_INIT;
    for (size_t l = 0; l < 2; l++) {
        json_t *containers = json_object_get(json_object_get(pod, "spec"), lists[l]);
        for (size_t i = 0; i < json_array_size(containers) && i < POD_CONTAINERS_MAX; i++)
            for (size_t j = 0; j < json_array_size(items); j++)
                complete_container(json_array_get(items, j), json_array_get(containers, i), &notes);
    }
    if (notes.size_bytes > 0) {
        struct buf text = BUF_INIT;
        buf_printf(&text, "LimitRanger plugin set: %s", buf_text(&notes));
        annotate(pod, buf_text(&text));
        buf_fini(&text);
    }
    buf_fini(&notes);
}

/* ---- existing pods */

static void keep_container(const json_t *before, json_t *container)
{
    static const char *const amounts[] = {"limits", "requests"};
    for (size_t i = 0; i < SPEC_COUNT(amounts); i++) {
        const char *resource = NULL;
        json_t *amount = NULL;
        json_object_foreach(json_object_get(json_object_get(before, "resources"), amounts[i]),
                            resource, amount)
        {
            json_t *to = part(part(container, "resources"), amounts[i]);
            if (to != NULL && json_object_get(to, resource) == NULL)
                spec_json_put(to, resource, json_incref(amount));
        }
    }
}

void spec_limitrange_keep(json_t *before, const struct spec_kind_info *info, json_t *document)
{
    const json_t *old = spec_pod_template(info, before);
    json_t *new = spec_pod_template(info, document);
    const char *text = spec_json_text(
        json_object_get(json_object_get(old, "metadata"), "annotations"), SPEC_ANNOTATION_LIMITS);
    for (size_t l = 0; l < 2 && text != NULL; l++) {
        const json_t *containers = json_object_get(json_object_get(new, "spec"), lists[l]);
        for (size_t i = 0; i < json_array_size(containers) && i < POD_CONTAINERS_MAX; i++) {
            json_t *container = json_array_get(containers, i);
            const char *name = spec_json_text(container, "name");
            if (name != NULL)
                keep_container(field_find(json_object_get(json_object_get(old, "spec"), lists[l]),
                                          "name", name),
                               container);
        }
    }
    if (text != NULL)
        annotate(new, text);
}

/* ---- enforcement */

struct looking {
    struct spec_checker *checker;
    const json_t *item;
    const char *type;
    size_t count;
};

/* The request and limit of one resource for a container or pod. */
struct asked {
    bool requests, limits; /* Whether each is set. */
    uint64_t request_milli, limit_milli;
};

static void refuse(struct looking *looking, const struct spec_path *path, const char *bound,
                   const char *resource, uint64_t bound_milli, const char *list, bool given,
                   uint64_t milli)
{
    char most[SPEC_QUANTITY_TEXT_BYTES_MAX], is[SPEC_QUANTITY_TEXT_BYTES_MAX];
    const struct spec_path *at =
        SPEC_PATH_MAP_KEY(SPEC_PATH_KEY(SPEC_PATH_KEY(path, "resources"), list), resource);
    const char *what = strcmp(list, "limits") == 0 ? "limit" : "request";
    (void)spec_amount_format(resource, bound_milli, most);
    looking->count++;
    if (given)
        spec_check_report(looking->checker, at, SPEC_REASON_FORBIDDEN,
                          "%s %s usage per %s is %s, but %s is %s", bound, resource, looking->type,
                          most, what, spec_amount_format(resource, milli, is));
    else
        spec_check_report(looking->checker, at, SPEC_REASON_FORBIDDEN,
                          "%s %s usage per %s is %s, but no %s is set", bound, resource,
                          looking->type, most, what);
}

/* As in Kubernetes, the request must reach the minimum and the limit must not exceed the
 * maximum. */
static void check_resource(struct looking *looking, const struct spec_path *path,
                           const char *resource, const struct asked *asked)
{
    const json_t *min = json_object_get(json_object_get(looking->item, "min"), resource);
    const json_t *max = json_object_get(json_object_get(looking->item, "max"), resource);
    const json_t *ratio =
        json_object_get(json_object_get(looking->item, "maxLimitRequestRatio"), resource);
    uint64_t min_milli = spec_amount_milli(min), max_milli = spec_amount_milli(max);
    if (min != NULL && (!asked->requests || asked->request_milli < min_milli))
        refuse(looking, path, "minimum", resource, min_milli, "requests", asked->requests,
               asked->request_milli);
    if (max != NULL && (!asked->limits || asked->limit_milli > max_milli))
        refuse(looking, path, "maximum", resource, max_milli, "limits", asked->limits,
               asked->limit_milli);
    if (ratio == NULL)
        return;
    /* Requires limit / request <= ratio, in thousandths. */
    if (!asked->limits || !asked->requests || asked->request_milli == 0 ||
        (__uint128_t)asked->limit_milli * 1000 >
            (__uint128_t)asked->request_milli * spec_amount_milli(ratio)) {
        spec_check_report(looking->checker, SPEC_PATH_KEY(path, "resources"), SPEC_REASON_FORBIDDEN,
                          "the %s limit per %s must be at most %s times the request", resource,
                          looking->type, json_text(ratio));
        looking->count++;
    }
}

/* Calls `check_resource` for each resource that the item names. `get_amounts` reads the subject's
 * request and limit. */
static void check_all(struct looking *looking, const json_t *subject, const struct spec_path *path,
                      void (*asked_of)(const json_t *subject, const char *resource,
                                       struct asked *ret_asked))
{
    static const char *const bounds[] = {"max", "min", "maxLimitRequestRatio"};
    for (size_t i = 0; i < SPEC_COUNT(bounds); i++) {
        const char *resource = NULL;
        json_t *amount = NULL;
        json_object_foreach(json_object_get(looking->item, bounds[i]), resource, amount)
        {
            struct asked asked;
            bool seen = false;
            for (size_t j = 0; j < i; j++)
                seen = seen ||
                       json_object_get(json_object_get(looking->item, bounds[j]), resource) != NULL;
            asked_of(subject, resource, &asked);
            if (!seen)
                check_resource(looking, path, resource, &asked);
        }
    }
}

static void of_container(const json_t *container, const char *resource, struct asked *ret_asked)
{
    ret_asked->requests =
        spec_container_amount(container, "requests", resource, &ret_asked->request_milli);
    ret_asked->limits =
        spec_container_amount(container, "limits", resource, &ret_asked->limit_milli);
}

static void of_pod(const json_t *pod_spec, const char *resource, struct asked *ret_asked)
{
    const char *silent = NULL;
    ret_asked->request_milli = spec_pod_amount(pod_spec, "requests", resource, &silent);
    ret_asked->requests = silent == NULL;
    ret_asked->limit_milli = spec_pod_amount(pod_spec, "limits", resource, &silent);
    ret_asked->limits = silent == NULL;
}

/* A PVC gets exactly the storage that it requests, so the request is also its limit. */
static void of_claim(const json_t *claim_spec, const char *resource, struct asked *ret_asked)
{
    ret_asked->requests = ret_asked->limits =
        spec_container_amount(claim_spec, "requests", resource, &ret_asked->request_milli);
    ret_asked->limit_milli = ret_asked->request_milli;
}

static void check_pod(struct looking *looking, const json_t *pod_spec, const struct spec_path *path)
{
    if (strcmp(looking->type, "Pod") == 0)
        check_all(looking, pod_spec, path, of_pod);
    for (size_t l = 0; l < 2 && strcmp(looking->type, "Container") == 0; l++) {
        const json_t *containers = json_object_get(pod_spec, lists[l]);
        for (size_t i = 0; i < json_array_size(containers); i++)
            check_all(looking, json_array_get(containers, i),
                      SPEC_PATH_INDEX(SPEC_PATH_KEY(path, lists[l]), i), of_container);
    }
}

size_t spec_limitrange_check(const json_t *range, json_t *object, const struct spec_kind_info *info,
                             struct spec_issues *issues)
{
    const json_t *items = field_at(range, "spec.limits");
    struct spec_checker checker;
    struct spec_path parts[SPEC_POD_KEYS_MAX + 2];
    struct looking looking = {.checker = &checker};
    spec_checker_init(&checker, NULL, NULL, 0, issues);
    for (size_t i = 0; i < json_array_size(items); i++) {
        looking.item = json_array_get(items, i);
        looking.type = field_text(looking.item, "type");
        if (info->pod_keys != NULL)
            check_pod(&looking, json_object_get(spec_pod_template(info, object), "spec"),
                      spec_check_pod_path(info, parts));
        else if (strcmp(info->name, looking.type) == 0)
            check_all(&looking, json_object_get(object, "spec"),
                      SPEC_PATH_KEY(SPEC_PATH_ROOT, "spec"), of_claim);
    }
    return looking.count;
}
