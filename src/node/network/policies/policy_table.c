/* Installs the NetworkPolicy table. An update is one transaction with the differences from the last
 * one. Whenever the table's contents are in doubt, one transaction replaces all of it. */
#include <stdio.h>

#include "base/text.h"
#include "src/node/network/nft.h"
#include "src/node/network/policies/policy_layout.h"

#define TABLE_NAME_BYTES (IFNAMSIZ + 16)

static void name_table(const struct podnet *podnet, char name[static TABLE_NAME_BYTES])
{
    snprintf(name, TABLE_NAME_BYTES, "%s-policies", podnet->name);
}

bool podnet_is_policy_table(const struct podnet *podnet, const char *table)
{
    char name[TABLE_NAME_BYTES];
    name_table(podnet, name);
    return string_equal(name, table);
}

static int commit(struct podnet *podnet, struct nft *nft, struct error *error)
{
    int result = podnet->rules_socket == NULL
                     ? error_set(error, ERROR_UNSUPPORTED, "the kernel does not support nf_tables")
                     : nft_commit(nft, podnet->rules_socket, error);
    nft_fini(nft);
    return result < 0 ? error_prefix(error, "NetworkPolicies") : 0;
}

void podnet_forget_policies(struct podnet *podnet)
{
    policy_layout_free(podnet->policy_layout);
    podnet->policy_layout = NULL;
}

static int write_table(struct podnet *podnet, const struct podnet_policies *policies,
                       struct error *error)
{
    char name[TABLE_NAME_BYTES];
    struct nft nft;
    struct policy_layout none = {.sets = NULL};
    struct policy_layout *before = podnet->policy_layout != NULL ? podnet->policy_layout : &none;
    struct policy_layout *layout = policy_layout_new(podnet, policies, before);
    name_table(podnet, name);
    nft_init(&nft, name);
    if (before == &none)
        policy_put_table(&nft);
    policy_put_changes(&nft, before, layout);
    podnet_forget_policies(podnet);
    podnet->policy_layout = layout;
    if (commit(podnet, &nft, error) == 0)
        return 0;
    podnet_forget_policies(podnet);
    return -1;
}

/* Tests the policies by creating and deleting a scratch table in one transaction. */
static bool kernel_accepts(struct podnet *podnet, const struct podnet_policies *policies)
{
    char name[TABLE_NAME_BYTES];
    struct nft nft;
    struct policy_layout none = {.sets = NULL};
    struct policy_layout *layout = policy_layout_new(podnet, policies, &none);
    TEXT_FORMAT(name, "%s-trial", podnet->name);
    nft_init(&nft, name);
    policy_put_table(&nft);
    policy_put_changes(&nft, &none, layout);
    nft_table_delete(&nft);
    policy_layout_free(layout);
    return commit(podnet, &nft, &ERROR_INIT) == 0;
}

/* Blocks all traffic of each tenant whose rules the kernel rejects, or if that fails, of all. */
static int write_policies(struct podnet *podnet, const struct podnet_policies *policies,
                          struct error *error)
{
    struct podnet_policies one = *policies;
    const bool is_update = podnet->policy_layout != NULL;
    if ((is_update && write_table(podnet, policies, &ERROR_INIT) == 0) ||
        write_table(podnet, policies, &ERROR_INIT) == 0)
        return 0;
    one.tenants_count = 1;
    for (size_t i = 0; i < policies->tenants_count; i++) {
        one.tenants = &policies->tenants[i];
        one.tenants->rejected = !one.tenants->isolated && !kernel_accepts(podnet, &one);
    }
    if (write_table(podnet, policies, &ERROR_INIT) == 0)
        return 0;
    for (size_t i = 0; i < policies->tenants_count; i++)
        policies->tenants[i].rejected = !policies->tenants[i].isolated;
    return write_table(podnet, policies, error);
}

int podnet_remove_policies(struct podnet *podnet, struct error *error)
{
    char name[TABLE_NAME_BYTES];
    struct nft nft;
    if (podnet->rules_socket == NULL)
        return 0;
    podnet_forget_policies(podnet);
    name_table(podnet, name);
    nft_init(&nft, name);
    nft_table_delete(&nft);
    return commit(podnet, &nft, error);
}

int podnet_set_policies(struct podnet *podnet, const struct podnet_policies *policies,
                        struct error *error)
{
    int result = 0;
    pthread_mutex_lock(&podnet->lock);
    if (policies != NULL)
        result = write_policies(podnet, policies, error);
    else if (podnet->has_policies)
        result = podnet_remove_policies(podnet, error);
    if (result == 0)
        podnet->has_policies = podnet->has_written_policies = policies != NULL;
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

int podnet_isolate_pod(struct podnet *podnet, uint32_t ip, struct error *error)
{
    char name[TABLE_NAME_BYTES];
    struct nft nft;
    if (!podnet->has_policies || podnet->rules_socket == NULL)
        return 0;
    name_table(podnet, name);
    nft_init(&nft, name);
    policy_put_blocked(&nft, ip);
    if (!podnet->has_written_policies) { /* The previous agent may have left no table. */
        (void)commit(podnet, &nft, &ERROR_INIT);
        return 0;
    }
    if (commit(podnet, &nft, error) < 0) {
        podnet_forget_policies(podnet);
        return -1;
    }
    struct layout_pod *pod =
        podnet->policy_layout != NULL ? policy_layout_pod(podnet->policy_layout, ip) : NULL;
    if (pod != NULL)
        pod->is_blocked = true;
    return 0;
}
