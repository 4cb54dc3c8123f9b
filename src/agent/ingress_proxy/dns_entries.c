#include "src/agent/ingress_proxy/dns_entries.h"

#include <fcntl.h>
#include <string.h>

#include <sys/utsname.h>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "ingress/feed.h"
#include "model/decode/pod.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/service_entries.h"
#include "src/agent/podspec/pod_table.h"

#define RESOLVER_PATH      "/etc/resolv.conf"
#define RESOLVER_BYTES_MAX ((size_t)64 << 10)

/* Appends the pod's first search domain, unless it has domains of its own. Those of a pod that was
 * adopted from an earlier agent process are unknown. */
static void put_own_domain(const struct agent_pod *pod, struct buf *value)
{
    struct model_pod spec = {0};
    struct error ignored = ERROR_INIT;
    if (pod->body.size_bytes > 0 &&
        model_pod_decode(bytes_of_buf(&pod->body), &spec, &ignored) == 0 &&
        spec.fields.dns_policy == KUBE_DNS_POLICY_CLUSTER_FIRST &&
        spec.fields.dns_config->searches.count == 0)
        buf_printf(value, "%s.svc." CLUSTER_DOMAIN, spec.namespace_name);
    model_pod_fini(&spec);
}

/* Uses the pod's assignment, which an adopted pod also has. */
static void put_namespace(struct agent *agent, const struct agent_pod *pod, struct buf *value)
{
    const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, pod->uid);
    buf_auto_t text = BUF_INIT;
    struct model_key key;
    if (assignment != NULL)
        buf_append_bytes(&text, assignment->workload_key);
    if (model_key_parse(buf_text(&text), &key))
        buf_append(value, key.namespace_name, strlen(key.namespace_name) + 1);
}

void table_entries_of_client(struct agent *agent, uint32_t ip, struct buf *frames)
{
    uint8_t key[4];
    buf_auto_t value = BUF_INIT;
    struct agent_pod *pod = pods_next(agent, NULL);
    while (pod != NULL && pod->ip != ip)
        pod = pods_next(agent, pod);
    if (pod == NULL)
        return;
    store_be(key, ip, sizeof(key));
    put_own_domain(pod, &value);
    buf_append_byte(&value, 0);
    put_namespace(agent, pod, &value);
    ingress_put_frame(frames, INGRESS_DNS_CLIENT, (struct bytes){key, sizeof(key)},
                      bytes_of_buf(&value));
}

void table_read_resolver(struct buf *text)
{
    struct utsname host;
    buf_auto_t file = BUF_INIT;
    struct error ignored = ERROR_INIT;
    /* As in glibc, the default search list is the domain of the host name. */
    const char *dot = uname(&host) == 0 ? strchr(host.nodename, '.') : NULL;
    buf_printf(text, "domain %s\n", dot != NULL ? dot + 1 : "");
    if (file_read(AT_FDCWD, RESOLVER_PATH, O_NONBLOCK, RESOLVER_BYTES_MAX, &file, &ignored) == 0)
        buf_append_bytes(text, bytes_of_buf(&file));
}
