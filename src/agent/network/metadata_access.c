#include "src/agent/network/metadata_access.h"

#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/kube/shoal.h"
#include "network/metadata.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/network_internal.h"

#define NAMESPACE_KEY_PREFIX "namespaces//"
#define METADATA_LABEL       "shoal.dev/metadata-service"
#define SYSTEM_NAMESPACE     "kube-system"

static bool has_metadata_label(const struct agent *agent, const char *key)
{
    const struct kube_object_meta *metadata = KUBE_METADATA(core_get(agent->core, key));
    return string_equal(model_pairs_text(&metadata->labels, METADATA_LABEL), "allow");
}

void metadata_access_changed(struct agent *agent, const char *key)
{
    json_t *allowed = agent->network->metadata_namespaces;
    struct error error = ERROR_INIT;
    if (allowed == NULL || !string_has_prefix(key, NAMESPACE_KEY_PREFIX))
        return;
    const char *name = key + strlen(NAMESPACE_KEY_PREFIX);
    const bool is_allowed = string_equal(name, SYSTEM_NAMESPACE) || has_metadata_label(agent, key);
    /* Most changes stop here, and do not wait for the lock of the pod network. */
    if (is_allowed == (json_object_get(allowed, name) != NULL))
        return;
    (void)(is_allowed ? json_object_set_new(allowed, name, json_true())
                      : json_object_del(allowed, name));
    if (podnet_allow_metadata(agent->podnet, name, is_allowed, &error) < 0)
        agent_warn("cannot change the access of namespace %s to the metadata service: %s", name,
                   error.message);
}

void metadata_access_open(struct agent *agent)
{
    agent->network->metadata_namespaces = json_object();
    metadata_access_changed(agent, NAMESPACE_KEY_PREFIX SYSTEM_NAMESPACE);
    CORE_OBJECTS_FOREACH (object, agent->core, NAMESPACE_KEY_PREFIX)
        metadata_access_changed(agent, object->key);
}
