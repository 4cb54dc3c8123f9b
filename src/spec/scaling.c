#include "spec/scaling.h"

#include <stdio.h>
#include <string.h>

#include "json.h"
#include "spec/stored.h"
#include "spec/workload.h"

bool spec_decision_name(const struct spec_key *target,
                        char ret_name[static SPEC_NAME_CHARS_MAX + 1])
{
    int length = snprintf(ret_name, SPEC_NAME_CHARS_MAX + 1, "%s.%s",
                          spec_kind_info(target->kind)->singular, target->name);
    return length <= SPEC_NAME_CHARS_MAX;
}

bool spec_decision_key(const char *target, char ret_key[static SPEC_KEY_TEXT_BYTES_MAX])
{
    struct spec_key key, decision;
    char name[SPEC_NAME_CHARS_MAX + 1];
    if (!spec_key_parse(target, &key) || !spec_kind_info(key.kind)->scalable ||
        !spec_decision_name(&key, name) ||
        !spec_key_set(&decision, SPEC_KIND_SCALEDECISION, key.namespace_name, name))
        return false;
    (void)spec_key_format(&decision, ret_key);
    return true;
}

bool spec_decision_target(const char *key, char ret_target[static SPEC_KEY_TEXT_BYTES_MAX])
{
    struct spec_key decision, target;
    if (spec_key_kind(key) != &spec_kind_scaledecision || !spec_key_parse(key, &decision))
        return false;
    for (int kind = 0; kind < SPEC_KINDS_COUNT; kind++) {
        const struct spec_kind_info *info = spec_kind_info((enum spec_kind)kind);
        size_t length = strlen(info->singular);
        if (!info->scalable || strncmp(decision.name, info->singular, length) != 0 ||
            decision.name[length] != '.')
            continue;
        if (!spec_key_set(&target, info->kind, decision.namespace_name, decision.name + length + 1))
            return false;
        (void)spec_key_format(&target, ret_target);
        return true;
    }
    return false;
}

uint32_t spec_decided_replicas(struct bytes body, uint32_t replicas)
{
    if (body.size_bytes == 0 || replicas == 0)
        return replicas;
    json_t *json = spec_stored_parse(body.data, body.size_bytes);
    json_int_t decided =
        json_integer_value(json_object_get(json_object_get(json, "spec"), "replicas"));
    json_decref(json);
    return decided > 0 && decided <= SPEC_REPLICAS_MAX ? (uint32_t)decided : replicas;
}
