/* Finds the chains of the host's firewalls, and the commands that open them for Shoal. */
#include "network/firewall_advice.h"

#include <fcntl.h>
#include <string.h>

#include <linux/netfilter/nfnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

/* ---- Finding the firewalls */

/* Accepts only names that need no quoting in a command. */
static bool copy_chain_name(const struct nlattr *name, char ret_name[static FIREWALL_NAME_BYTES])
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
    return name != NULL && nla_strlcpy(ret_name, name, FIREWALL_NAME_BYTES) < FIREWALL_NAME_BYTES &&
           ret_name[strspn(ret_name, plain)] == '\0';
}

static uint32_t number_or(const struct nlattr *number, uint32_t fallback)
{
    return number != NULL ? ntohl(nla_get_u32(number)) : fallback;
}

static int survey_chain(struct nl_msg *message, void *context)
{
    struct firewall_survey *survey = context;
    struct nlattr *fields[NFTA_CHAIN_MAX + 1];
    const struct nfgenmsg *header = nlmsg_data(nlmsg_hdr(message));
    struct firewall_chain chain = {.family = header->nfgen_family == NFPROTO_INET ? "inet" : "ip"};
    if ((header->nfgen_family != NFPROTO_INET && header->nfgen_family != NFPROTO_IPV4) ||
        nlmsg_parse(nlmsg_hdr(message), sizeof(*header), fields, NFTA_CHAIN_MAX, NULL) < 0 ||
        !copy_chain_name(fields[NFTA_CHAIN_TABLE], chain.table) ||
        !copy_chain_name(fields[NFTA_CHAIN_NAME], chain.name) ||
        string_has_prefix(chain.table, "shoal"))
        return NL_OK;
    /* The number of rules in the chain, and of jumps to it. A disabled ufw leaves empty chains. */
    const uint32_t uses_count = number_or(fields[NFTA_CHAIN_USE], 1);
    survey->has_ufw |= string_equal(chain.name, "ufw-user-input") && uses_count > 0;
    survey->has_docker |= string_equal(chain.name, "DOCKER-USER");
    const struct nlattr *hook = fields[NFTA_CHAIN_HOOK];
    if (hook == NULL || fields[NFTA_CHAIN_TYPE] == NULL ||
        nla_strcmp(fields[NFTA_CHAIN_TYPE], "filter") != 0 ||
        (uses_count == 0 && number_or(fields[NFTA_CHAIN_POLICY], NF_ACCEPT) == NF_ACCEPT))
        return NL_OK;
    const uint32_t number =
        number_or(nla_find(nla_data(hook), nla_len(hook), NFTA_HOOK_HOOKNUM), NF_INET_NUMHOOKS);
    chain.is_forward = number == NF_INET_FORWARD;
    if ((chain.is_forward || number == NF_INET_LOCAL_IN) &&
        survey->chains_count < FIREWALL_CHAINS_MAX)
        survey->chains[survey->chains_count++] = chain;
    return NL_OK;
}

void firewall_survey_read(struct firewall_survey *ret_survey)
{
    char tables[256] = "";
    struct nfgenmsg request = {.nfgen_family = NFPROTO_UNSPEC, .version = NFNETLINK_V0};
    struct nl_sock *socket = nl_socket_alloc();
    ASSERT(socket != NULL);
    *ret_survey = (struct firewall_survey){.chains_count = 0};
    if (file_read_string(AT_FDCWD, "/proc/thread-self/net/ip_tables_names", tables,
                         sizeof(tables)) > 0 &&
        strstr(tables, "filter") != NULL)
        *ret_survey = (struct firewall_survey){
            .chains = {{NULL, "filter", "INPUT", false}, {NULL, "filter", "FORWARD", true}},
            .chains_count = 2};
    if (nl_connect(socket, NETLINK_NETFILTER) == 0 &&
        nl_socket_modify_cb(socket, NL_CB_VALID, NL_CB_CUSTOM, survey_chain, ret_survey) == 0 &&
        nl_send_simple(socket, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETCHAIN, NLM_F_DUMP, &request,
                       sizeof(request)) >= 0)
        (void)nl_recvmsgs_default(socket);
    nl_socket_free(socket);
}

/* ---- Commands */

#define POD_LINKS_NFT      "\"" PODNET_LINK_PREFIX "*\""
#define POD_LINKS_IPTABLES PODNET_LINK_PREFIX "+"

static_assert(PODNET_TUNNEL_PORT == 7601 && PODNET_WIREGUARD_PORT == 7602,
              "the rules below name these ports");
static_assert(PODNET_CONNECTION_MARK == 0x1000, "the rules below name this mark");

static const struct advised_rule {
    enum firewall_traffic traffic;
    const char *nft, *iptables; /* The match. */
    bool matches_docker;        /* It may match traffic that DOCKER-USER restricts. */
} advised_rules[] = {
    {FIREWALL_FORWARDED, "iifname " POD_LINKS_NFT, "-i " POD_LINKS_IPTABLES, false},
    {FIREWALL_FORWARDED, "oifname " POD_LINKS_NFT, "-o " POD_LINKS_IPTABLES, false},
    {FIREWALL_FORWARDED, "ct status dnat", "-m conntrack --ctstate DNAT", true},
    /* Pods that this node relays. */
    {FIREWALL_FORWARDED, "ct mark & 0x1000 != 0", "-m connmark --mark 0x1000/0x1000", true},
    /* This includes DNS (network/dns_port.h). */
    {FIREWALL_TO_NODE, "iifname " POD_LINKS_NFT " ct status dnat",
     "-i " POD_LINKS_IPTABLES " -m conntrack --ctstate DNAT", false},
    {FIREWALL_TUNNELS, "udp dport 7601-7602", "-p udp --dport 7601:7602", false},
};

static bool belongs_to_iptables(const struct firewall_chain *chain)
{
    return chain->family == NULL ||
           (string_equal(chain->family, "ip") &&
            (string_equal(chain->table, "filter") || string_equal(chain->table, "mangle") ||
             string_equal(chain->table, "security")) &&
            string_equal(chain->name, chain->is_forward ? "FORWARD" : "INPUT"));
}

/* ufw and firewalld would remove other rules at their next reload. */
static bool is_configured_by_install(const struct firewall_survey *survey,
                                     const struct firewall_chain *chain)
{
    return string_equal(chain->table, "firewalld") ||
           (survey->has_ufw && chain->family != NULL && belongs_to_iptables(chain));
}

static void advise_rule(const struct firewall_survey *survey, const struct firewall_chain *chain,
                        const struct advised_rule *rule, struct buf *line)
{
    const char *separator = line->size_bytes > 0 ? "; " : "";
    const bool is_filter = string_equal(chain->table, "filter");
    /* Restrictions in DOCKER-USER must still apply first. */
    const char *action = rule->matches_docker && survey->has_docker ? "-A" : "-I";
    if (belongs_to_iptables(chain))
        buf_printf(line, "%siptables%s%s%s %s %s %s -j ACCEPT", separator,
                   chain->family == NULL ? "-legacy" : "", is_filter ? "" : " -t ",
                   is_filter ? "" : chain->table, action, chain->name, rule->iptables);
    else
        buf_printf(line, "%snft 'insert rule %s %s %s %s accept'", separator, chain->family,
                   chain->table, chain->name, rule->nft);
}

void firewall_advise(const struct firewall_survey *survey, unsigned traffic, struct buf *commands)
{
    buf_auto_t line = BUF_INIT;
    bool needs_install = false;
    for (size_t i = 0; i < survey->chains_count; i++)
        for (size_t j = 0; j < ARRAY_LENGTH(advised_rules); j++) {
            const struct firewall_chain *chain = &survey->chains[i];
            const struct advised_rule *rule = &advised_rules[j];
            if ((traffic & rule->traffic) == 0 ||
                chain->is_forward != (rule->traffic == FIREWALL_FORWARDED))
                continue;
            if (is_configured_by_install(survey, chain))
                needs_install = true;
            else
                advise_rule(survey, chain, rule, &line);
        }
    if (needs_install)
        buf_printf(&line, "%sshoal install", line.size_bytes > 0 ? "; " : "");
    buf_append_text(commands, buf_text(&line));
}
