/* Decodes AddressPools, and the floating address of a Service. */
#include "model/decode/address_pool.h"

#include <stdio.h>
#include <string.h>

#include "base/cidr.h"
#include "base/integer.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/model/decode/derive.h"

/* The prefix length that `struct cidr` gives to all of IPv4. */
#define IPV4_MAPPED_BITS 96

uint32_t model_ipv4_parse(const char *text)
{
    struct address address;
    struct error ignored = ERROR_INIT;
    if (strchr(text, ':') != NULL || address_parse(text, 0, &address, &ignored) < 0)
        return 0;
    return load_be32(address.ip + 12);
}

const char *model_ipv4_format(uint32_t ip, char text[static MODEL_IPV4_TEXT_BYTES])
{
    snprintf(text, MODEL_IPV4_TEXT_BYTES, "%u.%u.%u.%u", ip >> 24, ip >> 16 & 255, ip >> 8 & 255,
             ip & 255);
    return text;
}

bool model_ipv4_range_parse(const char *text, struct number_range *ret_range)
{
    char first[MODEL_IPV4_TEXT_BYTES];
    struct cidr cidr;
    struct error ignored = ERROR_INIT;
    size_t length = strcspn(text, "-/");
    if (length >= sizeof(first))
        return false;
    TEXT_FORMAT(first, "%.*s", (int)length, text);
    uint32_t ip = model_ipv4_parse(first);
    *ret_range = (struct number_range){ip, ip};
    if (ip == 0 || (text[length] == '/' && cidr_parse(text, &cidr, &ignored) < 0))
        return false;
    if (text[length] == '/')
        *ret_range = ranges_of_subnet(ip, (uint8_t)(cidr.bits - IPV4_MAPPED_BITS));
    else if (text[length] == '-')
        ret_range->last = model_ipv4_parse(text + length + 1);
    return ret_range->first == ip && ip <= ret_range->last &&
           ret_range->last - ip < MODEL_POOL_ADDRESSES_MAX;
}

static struct number_set decode_ranges(struct derivation *decoder, struct model_strings list)
{
    const size_t count = list.count;
    struct number_range *ranges =
        MODEL_ARENA_ARRAY(&decoder->arena, struct number_range, count + 1);
    for (size_t i = 0; i < count; i++) {
        if (i == MODEL_POOL_ITEMS_MAX || !model_ipv4_range_parse(list.items[i], &ranges[i])) {
            derive_fail(decoder, "addresses");
            return (struct number_set){.count = 0};
        }
    }
    return (struct number_set){ranges, ranges_normalize(ranges, count)};
}

int model_address_pool_decode(struct bytes canonical, struct model_address_pool *ret_pool,
                              struct error *error)
{
    KUBE_LOCAL(address_pool, root, canonical);
    const struct kube_address_pool_spec *spec = root->spec;
    struct derivation decoder = {.invalid_field = spec->is_set ? root->invalid_field : "spec"};
    struct model_address_pool pool = {
        .ingress_ip = model_ipv4_parse(spec->ingress),
        .api_ip = model_ipv4_parse(spec->api),
        .addresses = decode_ranges(&decoder, spec->addresses),
        .auto_assign = spec->auto_assign,
        .namespaces = derive_strings(&decoder, spec->namespaces),
        .namespaces_count = spec->namespaces.count,
    };
    if (derive_end(&decoder, &pool.memory, error) < 0)
        return -1;
    *ret_pool = pool;
    return 0;
}

void model_address_pool_fini(struct model_address_pool *pool)
{
    model_arena_free(pool->memory);
    *pool = (struct model_address_pool){.memory = NULL};
}

size_t model_address_pool_size(const struct model_address_pool *pool)
{
    size_t count =
        (size_t)(pool->ingress_ip != 0) + (pool->api_ip != 0 && pool->api_ip != pool->ingress_ip);
    for (size_t i = 0; i < pool->addresses.count; i++)
        count += pool->addresses.ranges[i].last - pool->addresses.ranges[i].first + 1;
    return count;
}

const char *model_service_floating_annotation(const json_t *service)
{
    return json_text(json_object_get(field_at(service, "metadata.annotations"),
                                     MODEL_ANNOTATION_FLOATING_ADDRESS));
}

void model_service_set_floating_annotation(json_t *service, const char *value)
{
    json_t *metadata = json_object_get(service, "metadata");
    const json_t *given = json_object_get(metadata, "annotations");
    if (given == NULL || json_is_null(given))
        json_object_set_new(metadata, "annotations", json_object());
    json_object_set_new(json_object_get(metadata, "annotations"), MODEL_ANNOTATION_FLOATING_ADDRESS,
                        json_string(value));
}

void model_service_set_floating_ip(json_t *service, uint32_t ip)
{
    char text[MODEL_IPV4_TEXT_BYTES];
    if (ip != 0)
        model_service_set_floating_annotation(service, model_ipv4_format(ip, text));
    else
        json_object_del(field_at(service, "metadata.annotations"),
                        MODEL_ANNOTATION_FLOATING_ADDRESS);
}
