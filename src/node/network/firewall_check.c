/* Detects from nftables counters whether a host firewall blocks outgoing pod traffic. */
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

/* Pods count as blocked if this many packets tried to leave and none did. */
#define TRIED_MIN 3

/* Updates `blocked` from the counters. Shoal can report a blocking firewall but not fix it, because
 * no nftables table can override another table's drop. */
static void check_blocked(struct podnet *podnet)
{
    struct error ignored;
    uint64_t tried = 0;
    uint64_t left = 0;
    if (nft_read_counter(podnet->rules_socket, podnet->name, "tried", &tried, &ignored) < 0 ||
        nft_read_counter(podnet->rules_socket, podnet->name, "left", &left, &ignored) < 0)
        return;
    if (left != podnet->left_count)
        podnet->blocked = false;
    else if (tried >= podnet->tried_count + TRIED_MIN)
        podnet->blocked = true;
    podnet->left_count = left;
    podnet->tried_count = tried;
}

const char *podnet_problem(struct podnet *podnet)
{
    const char *problem = NULL;
    pthread_mutex_lock(&podnet->lock);
    if (podnet->synced)
        check_blocked(podnet);
    if (podnet->unsupported)
        problem = "the kernel lacks one of: nf_tables, nft_chain_nat, nft_nat, nft_masq, nft_ct, "
                  "nft_fib_ipv4, nft_objref; host ports do not work either";
    else if (podnet->blocked)
        problem = "a host firewall, such as Docker's, drops pod traffic; allow forwarding from the "
                  "pod subnet";
    pthread_mutex_unlock(&podnet->lock);
    return problem;
}
