#include "src/agent/podspec/resolv_conf.h"

#include "src/agent/ingress_proxy/service_dns_and_backends.h"

static void put_list(struct buf *text, const char *before, const struct model_strings *items)
{
    for (size_t i = 0; i < items->count; i++)
        buf_printf(text, "%s%s", before, items->items[i]);
}

const char *resolv_conf_build(const struct model_pod *pod, const char *dns_ip, struct arena *arena)
{
    const struct kube_pod_dns_config *dns = pod->fields.dns_config;
    const bool cluster = pod->fields.dns_policy == KUBE_DNS_POLICY_CLUSTER_FIRST;
    buf_auto_t text = BUF_INIT, options = BUF_INIT;
    KUBE_FOREACH (option, dns->options)
        if (model_dns_option_is_valid(option))
            buf_printf(&options, " %s%s%s", option->name, option->value[0] != '\0' ? ":" : "",
                       option->value);
    if (pod->fields.dns_policy == KUBE_DNS_POLICY_DEFAULT && dns->nameservers.count == 0 &&
        dns->searches.count == 0 && options.size_bytes == 0)
        return NULL;
    if (cluster || dns->searches.count > 0)
        buf_append_text(&text, "search");
    /* The DNS server appends the host's own search domains (dns/resolve.h). */
    if (cluster)
        buf_printf(&text, " %s.svc." CLUSTER_DOMAIN " svc." CLUSTER_DOMAIN " " CLUSTER_DOMAIN,
                   pod->namespace_name);
    put_list(&text, " ", &dns->searches);
    if (cluster)
        buf_printf(&text, "\nnameserver %s", dns_ip);
    put_list(&text, "\nnameserver ", &dns->nameservers);
    /* As in Kubernetes, this lets programs resolve both "web" and "web.shop". */
    if (cluster)
        buf_append_text(&text, "\noptions ndots:5");
    if (options.size_bytes > 0) /* A later option overrides one with the same name. */
        buf_printf(&text, "\noptions%s", buf_text(&options));
    buf_append_byte(&text, '\n');
    return (const char *)arena_copy(arena, text.data, text.size_bytes).data;
}
