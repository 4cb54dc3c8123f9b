#include "src/agent/ingress_proxy/builtin_dns_names.h"

#include <fcntl.h>
#include <string.h>

#include <sys/utsname.h>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "ingress/feed.h"
#include "model/decode/pod.h"
#include "model/pod/compose_network.h"
#include "network/path_probe.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/compose_network_dns.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"
#include "src/agent/network/pod_network.h"
#include "src/agent/podspec/pod_table.h"

#define RESOLVER_PATH      "/etc/resolv.conf"
#define RESOLVER_BYTES_MAX ((size_t)64 << 10)

/* Decodes the pod's spec, or leaves it zeroed. An adopted pod has only its assignment. If its
 * version has left the history, the workload's current one has the same labels. */
static bool decode_pod(struct agent *agent, const struct agent_pod *pod,
                       const struct wire_assignment *assignment, const char *key,
                       struct model_pod *ret_spec)
{
    struct bytes body = bytes_of_buf(&pod->body);
    if (body.size_bytes == 0 && assignment != NULL)
        body = core_assignment_body(agent->core, assignment);
    if (body.size_bytes == 0 && core_get(agent->core, key) != NULL)
        body = core_get(agent->core, key)->body;
    return body.size_bytes > 0 && model_pod_decode(body, ret_spec, &ERROR_INIT) == 0;
}

/* Appends the value of the pod's entry. Returns false if its address belongs to another pod. */
static bool put_client(struct agent *agent, const struct agent_pod *pod, struct buf *value)
{
    const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, pod->uid);
    struct model_pod spec = {0};
    struct model_key key;
    buf_auto_t text = BUF_INIT, member = BUF_INIT;
    if (assignment != NULL)
        buf_append_bytes(&text, assignment->workload_key);
    const bool is_known = decode_pod(agent, pod, assignment, buf_text(&text), &spec);
    if (is_known && pod->body.size_bytes > 0 &&
        spec.fields.dns_policy == KUBE_DNS_POLICY_CLUSTER_FIRST &&
        spec.fields.dns_config->searches.count == 0)
        buf_printf(value, "%s.svc." CLUSTER_DOMAIN, spec.namespace_name);
    buf_append_byte(value, 0);
    if (!spec.fields.host_network)
        table_member_name(&spec.labels, &member);
    if (model_key_parse(buf_text(&text), &key)) {
        ingress_put_string(value, key.namespace_name);
        if (member.size_bytes > 0)
            ingress_put_string(value, buf_text(&member));
    }
    const bool is_joined =
        model_pairs_get(&spec.annotations, MODEL_ANNOTATION_JOIN_NETWORK) != NULL;
    model_pod_fini(&spec);
    return !is_joined;
}

void table_entries_of_client(struct agent *agent, uint32_t ip, struct buf *frames)
{
    uint8_t key[4];
    store_be(key, ip, sizeof(key));
    for (struct agent_pod *pod = NULL; (pod = pods_next(agent, pod)) != NULL;) {
        buf_auto_t value = BUF_INIT;
        if (pod->ip != ip || !put_client(agent, pod, &value))
            continue;
        ingress_put_frame(frames, INGRESS_DNS_CLIENT, (struct bytes){key, sizeof(key)},
                          bytes_of_buf(&value));
        return;
    }
}

/* The range leaves out the gateway, from which the host itself sends queries, and the subnet's
 * first and last address, from which the agent tests the network (network/path_probe.h). */
void table_entries_of_pod_range(const struct agent *agent, struct buf *frames)
{
    const struct subnet *subnet = network_pod_subnet(agent);
    const uint32_t network = (uint32_t)load_be(subnet->network.ip + 12, 4);
    buf_auto_t value = BUF_INIT;
    ingress_put_u32(&value, network + 2);
    ingress_put_u32(&value, path_probe_ip(network, subnet->prefix_bits, PATH_DIRECT) - 1);
    ingress_put_frame(frames, INGRESS_DNS_POD_RANGE, (struct bytes){0}, bytes_of_buf(&value));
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
