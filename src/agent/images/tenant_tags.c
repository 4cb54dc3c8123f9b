/* Prevents a privilege escalation through tags. A user who may not create a privileged pod could
 * otherwise move the tag of its image, and so run their own code in it. */
#include "src/agent/images/tenant_tags.h"

#include "api/tenants.h"
#include "base/bytes.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/image_scope.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/podspec/podspec.h"

bool tenant_tags_are_barred(struct agent *agent, const struct agent_pod *pod,
                            const struct model_pod *spec)
{
    /* The decision needs the manifest. If it is not in memory, use the copy on disk. */
    buf_auto_t saved = BUF_INIT;
    if (pod->body.size_bytes == 0)
        configs_read_body(agent, pod->uid, &saved);
    const struct bytes body = bytes_of_buf(pod->body.size_bytes > 0 ? &pod->body : &saved);
    /* Fail closed: without the API or the manifest, assume that the pod is privileged. */
    return agent->api == NULL || body.size_bytes == 0 ||
           api_excludes_tenants(agent->api, spec->namespace_name, spec->fields.service_account_name,
                                body);
}

int tenant_tags_admit(struct agent *agent, struct agent_pod *pod, const struct model_pod *spec,
                      const struct image *image, const char *name, struct error *error)
{
    struct error denial = ERROR_INIT;
    /* An image that no tag of the namespace chose may run in any pod. */
    if (image_scope_check_privileged(image, spec->namespace_name, name, &denial) == 0)
        return 0;
    /* Otherwise, whoever can move the tag must also be allowed to create the pod. */
    if (tenant_tags_are_barred(agent, pod, spec))
        return error_set(error, denial.code, "%s", denial.message);
    return 0;
}
