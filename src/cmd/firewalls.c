#include "src/cmd/firewalls.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "network/podnet.h"
#include "os/file.h"
#include "os/program.h"
#include "src/cmd/cmd_internal.h"

#define NETWORK_MANAGER_DIR  "/etc/NetworkManager/conf.d"
#define NETWORK_MANAGER_FILE NETWORK_MANAGER_DIR "/90-shoal.conf"

static const struct firewall *const firewalls[] = {&firewall_ufw, &firewall_firewalld};
#define FIREWALLS_COUNT ARRAY_LENGTH(firewalls)

int firewall_run(const char *command, struct error *error)
{
    int status = program_run(command, PROGRAM_SHOW_ERRORS, error);
    return status <= 0 ? status
                       : error_set(error, ERROR_UNAVAILABLE,
                                   "`%s` failed; fix the error above and try again", command);
}

int firewall_write(const char *path, const char *text, struct error *error)
{
    buf_auto_t old = BUF_INIT;
    struct stat info;
    const mode_t mode = stat(path, &info) == 0 ? info.st_mode & 0777 : 0644;
    int result = file_read_optional(path, BUF_LIMIT_BYTES_DEFAULT, &old, error);
    if (result == 0 && !string_equal(buf_text(&old), text))
        result = installation_write(path, text, strlen(text), mode, error) < 0 ? -1 : 1;
    return result;
}

int firewall_unlink(const char *path, struct error *error)
{
    if (unlink(path) == 0)
        return 1;
    return errno == ENOENT ? 0 : error_set_errno(error, errno, "cannot remove %s", path);
}

/* ---- Ports */

static void need_port(struct firewall_needs *needs, uint16_t number, const char *protocol)
{
    for (size_t i = 0; i < needs->ports_count; i++)
        if (needs->ports[i].number == number && string_equal(needs->ports[i].protocol, protocol))
            return;
    ASSERT(needs->ports_count < FIREWALL_PORTS_MAX);
    if (number != 0)
        needs->ports[needs->ports_count++] = (struct firewall_port){number, protocol};
}

static int find_needs(const struct installation *installation, struct firewall_needs *needs,
                      struct error *error)
{
    struct address listen = {.port = PODNET_GOSSIP_PORT}, subnet;
    uint16_t api = AGENT_API_PORT_DEFAULT, http = AGENT_HTTP_PORT_DEFAULT,
             https = AGENT_HTTPS_PORT_DEFAULT;
    uint8_t prefix_bits;
    *needs = (struct firewall_needs){.pod_cidr = installation->pod_cidr};
    if (installation->listen != NULL &&
        address_parse(installation->listen, listen.port, &listen, error) < 0)
        return error_prefix(error, "--listen");
    if (needs->pod_cidr != NULL &&
        podnet_parse_cidr(needs->pod_cidr, &subnet, &prefix_bits, error) < 0)
        return error_prefix(error, "--pod-cidr");
    if (agent_parse_port("api-port", installation->api_port, &api, error) < 0 ||
        agent_parse_port("http-port", installation->http_port, &http, error) < 0 ||
        agent_parse_port("https-port", installation->https_port, &https, error) < 0)
        return -1;
    need_port(needs, http, "tcp");
    need_port(needs, https, "tcp");
    need_port(needs, api, "tcp");
    need_port(needs, listen.port, "tcp");
    need_port(needs, listen.port, "udp");
    need_port(needs, PODNET_TUNNEL_PORT, "udp");
    need_port(needs, PODNET_WIREGUARD_PORT, "udp");
    return 0;
}

/* ---- NetworkManager */

/* Fails harmlessly if NetworkManager is not running. */
static void reload_network_manager(void)
{
    struct error ignored = ERROR_INIT;
    (void)program_run("nmcli general reload conf", PROGRAM_SHOW_NOTHING, &ignored);
}

/* NetworkManager would otherwise take the interfaces over when a profile matches them. */
static int configure_network_manager(struct cli *cli, struct error *error)
{
    static const char text[] =
        "# Written by `shoal install`. See NetworkManager.conf(5).\n"
        "[keyfile]\n"
        "unmanaged-devices+=interface-name:shoal*;interface-name:wgshoal*;interface-name:vxshoal*;"
        "interface-name:" PODNET_LINK_PREFIX "?????????????\n";
    int result = access(NETWORK_MANAGER_DIR, F_OK) == 0
                     ? firewall_write(NETWORK_MANAGER_FILE, text, error)
                     : 0;
    if (result <= 0)
        return result;
    reload_network_manager();
    cli_print(cli, "NetworkManager: excluded Shoal's interfaces in " NETWORK_MANAGER_FILE);
    return 0;
}

/* ---- All programs */

static void report_added(struct cli *cli, const char *name, const struct firewall_needs *needs)
{
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "%s: allowed pod traffic", name);
    if (needs->ports_count > 0)
        buf_append_text(&line, ", the ports that pods and Services publish, and");
    for (size_t i = 0; i < needs->ports_count; i++)
        buf_printf(&line, " %u/%s", needs->ports[i].number, needs->ports[i].protocol);
    cli_print(cli, buf_text(&line));
}

int firewalls_configure(struct cli *cli, const struct installation *installation,
                        struct error *error)
{
    struct firewall_needs needs;
    return find_needs(installation, &needs, error) < 0 ? -1 : firewalls_allow(cli, &needs, error);
}

int firewalls_allow(struct cli *cli, const struct firewall_needs *needs, struct error *error)
{
    for (size_t i = 0; i < FIREWALLS_COUNT; i++) {
        int result = firewalls[i]->is_active() ? firewalls[i]->add(needs, error) : 0;
        if (result < 0)
            return error_prefix(error, "cannot configure %s", firewalls[i]->name);
        if (result > 0)
            report_added(cli, firewalls[i]->name, needs);
    }
    return configure_network_manager(cli, error);
}

static void report_removed(struct cli *cli, const char *name)
{
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "%s: removed Shoal's configuration", name);
    cli_print(cli, buf_text(&line));
}

int firewalls_restore(struct cli *cli, struct error *error)
{
    for (size_t i = 0; i < FIREWALLS_COUNT; i++) {
        int result = firewalls[i]->remove(error);
        if (result < 0)
            return error_prefix(error, "cannot restore %s", firewalls[i]->name);
        if (result > 0)
            report_removed(cli, firewalls[i]->name);
    }
    int result = firewall_unlink(NETWORK_MANAGER_FILE, error);
    if (result <= 0)
        return result;
    reload_network_manager();
    report_removed(cli, "NetworkManager");
    return 0;
}
