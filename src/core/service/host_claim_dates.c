/* Dates the claims to hosts (docs/adr/0299). A claim counts from the write that added it, and all
 * claims of a host's owner count from its first. Unless that is the object's creation,
 * `shoal.hosts` maps the host to [date, creation of the newest GatewayClass for which the date
 * holds]. */
#include "base/minmax.h"
#include "base/text.h"
#include "model/patch/patch.h"
#include "service/port_requests.h"
#include "src/core/service/services_internal.h"

struct dating {
    const struct ingress_table *table;
    const struct ingress_record *stored; /* NULL for a new object. */
    struct ingress_record *draft;
    wall_ms_t now_wall_ms, class_wall_ms;
};

static wall_ms_t newest_class_wall_ms(const struct ingress_table *table)
{
    const char *prefix = model_gateway_kinds[MODEL_GATEWAY_CLASS].key_prefix;
    wall_ms_t wall_ms = 0;
    for (size_t i = ingress_table_index(table, prefix);
         i < table->records_count && string_has_prefix(table->records[i]->key, prefix); i++)
        wall_ms = max_u64(wall_ms, table->records[i]->created_wall_ms);
    return wall_ms;
}

/* `owner` is the claim to inherit from, or NULL. */
static void date_claim(const struct dating *dating, struct model_ingress_host host, bool is_added,
                       const struct host_owner *owner)
{
    json_t *dates = dating->draft->dates;
    if (is_added)
        json_object_set_new(dates, host.name, json_pack("[I]", (json_int_t)dating->now_wall_ms));
    else if (dating->stored != NULL)
        json_object_set(dates, host.name, json_object_get(dating->stored->dates, host.name));
    if (owner != NULL && (host.is_fallback || !owner->host.is_fallback) &&
        owner->origin_wall_ms <
            ingress_record_since(dating->draft, host.name, dating->class_wall_ms))
        json_object_set_new(dates, host.name,
                            json_pack("[I, I]", (json_int_t)owner->origin_wall_ms,
                                      (json_int_t)dating->class_wall_ms));
}

/* Maps the hosts that the stored object claims to true, or to false for a default backend. */
static json_t *claimed_hosts(const struct ingress_record *stored,
                             const struct ingress_record *draft)
{
    json_t *hosts = json_object();
    if (stored == NULL || (stored->is_valid && draft->is_valid && !stored->is_served &&
                           !string_equal(stored->class_name, draft->class_name)))
        return hosts;
    for (size_t i = 0; i < stored->hosts_count; i++)
        json_object_set_new(hosts, stored->hosts[i].name,
                            json_boolean(!stored->hosts[i].is_fallback));
    return hosts;
}

static void date_claims(const struct dating *dating)
{
    const struct ingress_record *draft = dating->draft;
    const struct host_owner *owner = ingress_table_owner(dating->table, "");
    json_auto_t *claimed = claimed_hosts(dating->stored, draft);
    if (gateways_is_half(draft, NULL))
        date_claim(dating, (struct model_ingress_host){"", false},
                   dating->stored != NULL && gateways_extends_half(dating->stored, draft),
                   owner != NULL && gateways_is_half(draft, owner->namespace_name) ? owner : NULL);
    for (size_t i = 0; i < draft->hosts_count; i++) {
        const json_t *was = json_object_get(claimed, draft->hosts[i].name);
        const bool is_new = was == NULL || (json_is_false(was) && !draft->hosts[i].is_fallback);
        owner = ingress_table_owner(dating->table, draft->hosts[i].name);
        date_claim(dating, draft->hosts[i], dating->stored != NULL && is_new,
                   owner != NULL && string_equal(owner->namespace_name, draft->namespace_name)
                       ? owner
                       : NULL);
    }
}

bool ingress_record_hosts(const struct services *services, const char *key, struct bytes body,
                          wall_ms_t now_wall_ms, json_t *json)
{
    const struct ingress_table *table = &services->ingresses;
    const struct ingress_record *stored = ingress_table_find(table, key);
    struct ingress_record *draft = ingress_record_draft(stored, key, body);
    json_auto_t *dates = json_object();
    json_decref(draft->dates);
    draft->dates = json_incref(dates);
    date_claims(&(struct dating){table, stored, draft, now_wall_ms,
                                 draft->gateway != NULL ? newest_class_wall_ms(table) : 0});
    ingress_record_free(draft);
    json_auto_t *patch = json_pack("{s:{s:O}}", "shoal", "hosts", dates);
    return json_object_size(dates) > 0 && model_patch_merge(json, patch, &ERROR_INIT) == 0;
}

/* A catch-all also depends on the Gateways of its route. */
static void list_claimants(const struct ingress_table *table, const struct host_owner *claim,
                           json_t *keys)
{
    const struct gateway_record *route =
        claim->host.name[0] == '\0' ? claim->record->gateway : NULL;
    json_object_set_new_nocheck(keys, claim->record->key, json_true());
    for (size_t i = 0; route != NULL && i < route->report.spec.parents_count; i++) {
        const struct ingress_record *gateway =
            gateways_find_parent(table, &route->report.spec.parents[i]);
        if (gateway != NULL)
            json_object_set_new_nocheck(keys, gateway->key, json_true());
    }
}

void services_list_outranked(const struct services *services, json_t *keys)
{
    const struct ingress_table *table = &services->ingresses;
    const struct host_owner *winner = NULL;
    bool has_competitor = false;
    for (size_t i = 0; i < table->owners_count; i++) {
        const struct host_owner *claim = &table->owners[i];
        if (winner == NULL || !string_equal(winner->host.name, claim->host.name)) {
            winner = claim;
            has_competitor = false;
        } else if (!string_equal(winner->namespace_name, claim->namespace_name)) {
            has_competitor = true;
        } else if (has_competitor && claim->since_wall_ms > winner->origin_wall_ms) {
            list_claimants(table, claim, keys);
        }
    }
}
