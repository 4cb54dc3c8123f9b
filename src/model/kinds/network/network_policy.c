/* networking.k8s.io/v1 NetworkPolicy: restricts traffic to and from pods
 * (model/decode/network_policy.h). */
#include "model/decode/network_policy.h"
#include "base/json_text.h"
#include "src/model/kinds/common.h"

static const char *const types[] = {"Ingress", "Egress", NULL};

void model_check_ip_block(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    const json_t *cidr = json_object_get(object, "cidr"), *except;
    struct model_subnet whole = {0}, part;
    size_t i;
    if (!json_is_string(cidr))
        return; /* Schema validation reports a value that is not a string. */
    bool is_ipv6 = model_subnet_is_ipv6(json_text(cidr));
    if (!is_ipv6 && !model_subnet_parse(json_text(cidr), &whole)) {
        model_check_report(checker, MODEL_PATH_KEY(path, "cidr"), MODEL_REASON_INVALID,
                           "'%s' is not a CIDR, such as 10.1.0.0/16", json_text(cidr));
        return;
    }
    json_array_foreach(json_object_get(object, "except"), i, except)
    {
        const char *text = json_text(except);
        bool is_inside =
            model_subnet_parse(text, &part)
                ? !is_ipv6 && part.prefix_bits > whole.prefix_bits &&
                      (((uint64_t)part.network ^ whole.network) >> (32 - whole.prefix_bits)) == 0
                : is_ipv6 && model_subnet_is_ipv6(text);
        if (!is_inside)
            model_check_report(checker, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "except"), i),
                               MODEL_REASON_INVALID, "'%s' must be a CIDR within %s", text,
                               json_text(cidr));
    }
}

void model_check_network_policy_peer(struct model_checker *checker, json_t *object,
                                     const struct model_path *path)
{
    bool selects = json_object_get(object, "podSelector") != NULL ||
                   json_object_get(object, "namespaceSelector") != NULL;
    bool is_block = json_object_get(object, "ipBlock") != NULL;
    if (selects && is_block)
        model_check_report(checker, path, MODEL_REASON_FORBIDDEN,
                           "cannot have both ipBlock and selectors; use separate list items");
    else if (!selects && !is_block && model_check_has_no_errors(checker))
        model_check_report(checker, path, MODEL_REASON_REQUIRED,
                           "must have podSelector, namespaceSelector or ipBlock");
}

void model_check_network_policy_port(struct model_checker *checker, json_t *object,
                                     const struct model_path *path)
{
    const json_t *port = json_object_get(object, "port"), *end = json_object_get(object, "endPort");
    if (end == NULL || !model_check_has_no_errors(checker))
        return;
    if (!json_is_integer(port))
        model_check_report(checker, MODEL_PATH_KEY(path, "endPort"), MODEL_REASON_INVALID,
                           "requires a numeric port as the start of the range");
    else if (json_integer_value(end) < json_integer_value(port))
        model_check_report(checker, MODEL_PATH_KEY(path, "endPort"), MODEL_REASON_INVALID,
                           "must not be less than port");
}

/* Defaults policyTypes as Kubernetes does. */
void model_check_network_policy_spec(struct model_checker *checker, json_t *object,
                                     const struct model_path *path)
{
    if (json_array_size(json_object_get(object, "policyTypes")) > 0)
        return;
    json_t *given = json_pack("[s]", types[0]);
    if (json_array_size(json_object_get(object, "egress")) > 0)
        json_array_append_new(given, json_string(types[1]));
    json_object_set_new(object, "policyTypes", given);
}

static void fill_selector(const json_t *object, struct model_cell *cell)
{
    model_cell_pairs(field_at(object, "spec.podSelector.matchLabels"), cell);
}

static const struct model_column columns[] = {
    {"Pod-Selector", "string", false, fill_selector, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_networkpolicy = {
    .kind = MODEL_KIND_NETWORKPOLICY,
    MODEL_GROUP_VERSION("networking.k8s.io", "v1"),
    .name = "NetworkPolicy",
    .plural = "networkpolicies",
    .singular = "networkpolicy",
    .short_name = "netpol",
    .namespaced = true,
    .keeps_replaced = model_keeps_small,
    .writable = true,
    .schema = &model_schema_network_policy,
    MODEL_LIST(columns),
};
