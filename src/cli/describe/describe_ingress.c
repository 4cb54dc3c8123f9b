/* shoal describe ingress: addresses, routing rules, canaries and problems. */
#include <string.h>

#include "base/json/dump.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/describe/describe.h"
#include "src/cli/output/table.h"

static void addresses(const struct describe *describe, const json_t *ingress)
{
    const json_t *list = field_at(ingress, "status.loadBalancer.ingress");
    buf_auto_t text = BUF_INIT;
    json_list_join(list, "ip", ", ", &text);
    describe_line(describe, "Addresses", buf_text(&text));
}

static void add_rule(struct table *table, const char *host, const char *path, const json_t *backend)
{
    buf_auto_t text = BUF_INIT;
    const char *name = field_text(backend, "service.port.name");
    buf_printf(&text, "%s:", field_text(backend, "service.name"));
    if (name[0] != '\0')
        buf_append_text(&text, name);
    else
        buf_printf(&text, "%lld", (long long)field_number(backend, "service.port.number", 0));
    table_cell(table, TONE_NONE, "%s", host[0] != '\0' ? host : "*");
    table_cell(table, TONE_NONE, "%s", path[0] != '\0' ? path : "/");
    table_cell(table, TONE_NONE, "%s", buf_text(&text));
}

static void rules(const struct describe *describe, const json_t *ingress)
{
    const json_t *list = field_at(ingress, "spec.rules");
    const json_t *fallback = field_at(ingress, "spec.defaultBackend");
    table_auto_t table = {.indent = "  "};
    TABLE_COLUMNS(&table, "HOST", "PATH", "SERVICE");
    JSON_ARRAY_FOREACH (rule, list) {
        const json_t *paths = field_at(rule, "http.paths");
        JSON_ARRAY_FOREACH (path, paths)
            add_rule(&table, field_text(rule, "host"), field_text(path, "path"),
                     json_object_get(path, "backend"));
        if (json_array_size(paths) == 0 && fallback != NULL)
            add_rule(&table, field_text(rule, "host"), "", fallback);
    }
    if (fallback != NULL)
        add_rule(&table, "", "", fallback);
    describe_heading(describe, "Rules");
    table_print(&table, describe->cli, true);
}

static void certificates(const struct describe *describe, const json_t *ingress)
{
    const json_t *list = field_at(ingress, "spec.tls");
    struct describe deeper = *describe;
    deeper.depth++;
    if (json_array_size(list) > 0)
        describe_heading(describe, "Certificates");
    JSON_ARRAY_FOREACH (item, list) {
        const json_t *hosts = json_object_get(item, "hosts");
        buf_auto_t text = BUF_INIT;
        for (size_t j = 0; j < json_array_size(hosts); j++)
            buf_printf(&text, "%s%s", j > 0 ? ", " : "", json_text(json_array_get(hosts, j)));
        describe_format(&deeper, field_text(item, "secretName"), "%s",
                        text.size_bytes > 0 ? buf_text(&text) : "all hosts of the rules");
    }
}

static void problems(const struct describe *describe, const json_t *ingress)
{
    JSON_ARRAY_FOREACH (item, field_at(ingress, "status.shoal.problems"))
        describe_line(describe, "Problem", json_text(item));
}

/* ---- An Ingress and its canaries */

static bool decode(const json_t *ingress, struct model_ingress *ret_ingress)
{
    struct error ignored = ERROR_INIT;
    MEM_AUTO char *text = json_dump_text(ingress, JSON_COMPACT);
    return text != NULL && model_ingress_decode((struct bytes){(uint8_t *)text, strlen(text)},
                                                ret_ingress, &ignored) == 0;
}

static bool share_a_route(const struct model_ingress *a, const struct model_ingress *b)
{
    for (size_t i = 0; i < a->routes_count; i++)
        for (size_t j = 0; j < b->routes_count; j++)
            if (a->routes[i].exact == b->routes[j].exact &&
                string_equal(a->routes[i].host, b->routes[j].host) &&
                string_equal(a->routes[i].path, b->routes[j].path))
                return true;
    return false;
}

static void add_share(struct table *table, const json_t *object,
                      const struct model_ingress_canary *canary)
{
    long long step = field_number(object, "status.shoal.canary.step", 0);
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s%lld of %u", canary->mirrors ? "copies of " : "",
               (long long)field_number(object, "status.shoal.canary.weight", canary->weight),
               canary->weight_total);
    if (step > 0)
        buf_printf(&text, " (step %lld of %zu)", step, canary->steps.count);
    table_cell(table, TONE_NONE, "%s", buf_text(&text));
}

static const json_t *local_requests(const json_t *ingress)
{
    const json_t *status = field_at(ingress, "status.shoal");
    return field_at(status, "localRequests");
}

static void add_version(struct table *table, const json_t *object,
                        const struct model_ingress *ingress)
{
    long long failed_count = field_number(local_requests(object), "serverErrors", 0);
    table_cell(table, TONE_NONE, "%s", ingress->name);
    if (ingress->canary.weight_total > 0)
        add_share(table, object, &ingress->canary);
    else
        table_cell(table, TONE_NONE, "the rest");
    table_cell(table, TONE_NONE, "%lld",
               (long long)field_number(local_requests(object), "total", 0));
    table_cell(table, failed_count > 0 ? TONE_BAD : TONE_NONE, "%lld", failed_count);
}

/* Adds the Ingresses that share a route with `own` (its canaries or its primary) and returns their
 * number. */
static size_t add_others(struct table *table, const json_t *list, const struct model_ingress *own)
{
    size_t count = 0;
    JSON_ARRAY_FOREACH (item, list) {
        struct model_ingress other;
        if (!decode(item, &other))
            continue;
        if ((other.canary.weight_total > 0) != (own->canary.weight_total > 0) &&
            share_a_route(own, &other)) {
            add_version(table, item, &other);
            count++;
        }
        model_ingress_fini(&other);
    }
    return count;
}

static bool are_different_models(const struct model_ingress *a, const struct model_ingress *b)
{
    return a->served_model[0] != '\0' && b->served_model[0] != '\0' &&
           !string_equal(a->served_model, b->served_model);
}

static void print_route_conflicts(const struct describe *describe, const json_t *list,
                                  const struct model_ingress *own)
{
    for (size_t i = 0; i < json_array_size(list) && own->canary.weight_total == 0; i++) {
        struct model_ingress other;
        if (!decode(json_array_get(list, i), &other))
            continue;
        if (other.canary.weight_total == 0 && !string_equal(other.name, own->name) &&
            share_a_route(own, &other) && !are_different_models(own, &other))
            describe_format(describe, "Problem",
                            "the Ingress %s has one of the same routes; the older Ingress receives "
                            "the requests",
                            other.name);
        model_ingress_fini(&other);
    }
}

static int versions(const struct describe *describe, const json_t *object, struct error *error)
{
    struct model_ingress own;
    table_auto_t table = {.indent = "  "};
    json_auto_t *list = NULL;
    if (!decode(object, &own))
        return 0;
    int result = resource_list(describe->client, model_kind_info(MODEL_KIND_INGRESS),
                               own.namespace_name, &list, error);
    print_route_conflicts(describe, list, &own);
    TABLE_COLUMNS(&table, "INGRESS", "WEIGHT", "REQUESTS HERE", "FAILED");
    add_version(&table, object, &own);
    if (result == 0 && add_others(&table, list, &own) > 0) {
        describe_heading(describe, "Versions");
        table_print(&table, describe->cli, true);
    } else if (result == 0 && own.canary.weight_total > 0) {
        describe_line(describe, "Problem",
                      "no other Ingress in the namespace has this canary's host and path, so it "
                      "gets no requests");
    }
    model_ingress_fini(&own);
    return result;
}

int describe_ingress(const struct describe *describe, const json_t *object, struct error *error)
{
    describe_metadata(describe, object);
    describe_line(describe, "Class", field_text(object, "spec.ingressClassName"));
    addresses(describe, object);
    describe_format(describe, "Requests", "%lld on this node, %lld failed, %lld ms on average",
                    (long long)field_number(local_requests(object), "total", 0),
                    (long long)field_number(local_requests(object), "serverErrors", 0),
                    (long long)field_number(local_requests(object), "meanMilliseconds", 0));
    problems(describe, object);
    certificates(describe, object);
    rules(describe, object);
    return versions(describe, object, error);
}
