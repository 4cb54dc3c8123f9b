/* Network sysctls: IP forwarding, connection tracking and pod interface hardening. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <netlink/route/link.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/network/podnet_internal.h"

static int write_setting(const char *path, const char *value, struct error *error)
{
    return file_write_setting(path, value) < 0 ? error_set_errno(error, errno, "%s", path) : 0;
}

int podnet_sysctl(const char *family, const char *interface, const char *name, const char *value,
                  struct error *error)
{
    char path[128];
    TEXT_FORMAT(path, "/proc/sys/net/%s/conf/%s/%s", family, interface, name);
    return write_setting(path, value, error);
}

#define LIBERAL    "/proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal"
#define CLOSE_WAIT "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait"
#define FORWARDING "/proc/sys/net/ipv4/ip_forward"
#define REDIRECTS  "/proc/sys/net/ipv4/conf/all/accept_redirects"

static bool is_off(const char *path)
{
    char value[2];
    return file_read_string(AT_FDCWD, path, value, sizeof(value)) > 0 && value[0] == '0';
}

/* The host's original values are noted in the alias of the gateway interface, as a list such as
 * "ip_forward=0,accept_redirects=1". A later agent needs them to restore the host. Unlike a file,
 * the alias lasts exactly as long as the changed sysctls: both belong to the network namespace,
 * and neither survives a reboot.
 *
 * Returns the value of `name` in the note, or -1. Any text may separate a name from its number,
 * because earlier builds wrote " was " there. */
static long noted_value(const char *note, const char *name)
{
    while (*(note += strspn(note, ", ")) != '\0') {
        const size_t name_bytes = strcspn(note, "= ,");
        if (bytes_equal_string((struct bytes){(const uint8_t *)note, name_bytes}, name))
            return strtol(note + strcspn(note, "0123456789"), NULL, 10);
        note += strcspn(note, ",");
    }
    return -1;
}

/* What an earlier agent has noted takes precedence, because this one found that agent's values. */
static void merge_note(struct podnet *podnet, const char *note, struct buf *ret_note)
{
    const long close_wait_s = noted_value(note, "close_wait");
    if (noted_value(note, "ip_forward") == 0) {
        podnet->forwarding_was_off = true;
        podnet->redirects_were_off = noted_value(note, "accept_redirects") == 0;
    }
    if (close_wait_s >= 0) {
        podnet->old_close_wait_s = (unsigned long)close_wait_s;
        podnet->liberal_was_off = noted_value(note, "be_liberal") == 0;
    }
    buf_printf(ret_note, "ip_forward=%d", !podnet->forwarding_was_off);
    if (podnet->forwarding_was_off)
        buf_printf(ret_note, ",accept_redirects=%d", !podnet->redirects_were_off);
    if (podnet->old_close_wait_s != 0)
        buf_printf(ret_note, ",be_liberal=%d,close_wait=%lu", !podnet->liberal_was_off,
                   podnet->old_close_wait_s);
}

int podnet_note_settings(struct podnet *podnet, struct error *error)
{
    struct rtnl_link *link, *noted = rtnl_link_alloc();
    ASSERT(noted != NULL);
    int code = rtnl_link_get_kernel(podnet->socket, podnet->gateway_index, NULL, &link);
    if (code == 0) {
        const char *alias = rtnl_link_get_ifalias(link), *old = alias != NULL ? alias : "";
        buf_auto_t note = BUF_INIT;
        merge_note(podnet, old, &note);
        if (!string_equal(old, buf_text(&note))) {
            rtnl_link_set_ifalias(noted, buf_text(&note));
            code = rtnl_link_change(podnet->socket, link, noted, 0);
        }
        rtnl_link_put(link);
    }
    rtnl_link_put(noted);
    return code < 0 ? podnet_nl_error(error, code, "cannot update the alias of %s", podnet->name)
                    : 0;
}

void podnet_configure_conntrack(struct podnet *podnet)
{
    char text[16];
    if (podnet->old_close_wait_s == 0 &&
        file_read_string(AT_FDCWD, CLOSE_WAIT, text, sizeof(text)) > 0) {
        podnet->old_close_wait_s = strtoul(text, NULL, 10);
        podnet->liberal_was_off = is_off(LIBERAL);
        if (podnet->gateway_index != 0)
            (void)podnet_note_settings(podnet, &ERROR_INIT);
    }
    /* A segment outside the window would skip NAT, and its receiver would reset the connection. */
    (void)file_write_setting(LIBERAL, "1");
    /* A client that has half-closed its connection may wait longer than the default of 60 s. */
    (void)file_write_setting(CLOSE_WAIT, "3600");
}

int podnet_enable_forwarding(struct podnet *podnet, struct error *error)
{
    if (is_off(FORWARDING)) {
        podnet->forwarding_was_off = true;
        podnet->redirects_were_off = is_off(REDIRECTS);
    }
    if (podnet_note_settings(podnet, error) < 0 || podnet_restrict_forwarding(podnet, error) < 0)
        return -1;
    return write_setting(FORWARDING, "1", error);
}

/* Returns true if Docker, libvirt or another agent may depend on IP forwarding. Nothing else can,
 * because forwarding_rules.c drops its packets. */
static bool is_needed_by_others(const struct podnet *podnet)
{
    struct podnet_bridges bridges;
    struct error ignored = ERROR_INIT;
    return podnet_read_bridges(podnet, &bridges, &ignored) < 0 || bridges.has_internal;
}

bool podnet_shares_forwarding(struct podnet *podnet)
{
    pthread_mutex_lock(&podnet->lock);
    bool is_shared = podnet->forwarding_was_off && is_needed_by_others(podnet);
    pthread_mutex_unlock(&podnet->lock);
    return is_shared;
}

/* Also restores accept_redirects, which the kernel resets whenever forwarding changes
 * (inet_forward_change). */
int podnet_restore_settings(const struct podnet *podnet, struct error *error)
{
    char close_wait[24];
    if (is_needed_by_others(podnet))
        return 0;
    TEXT_FORMAT(close_wait, "%lu", podnet->old_close_wait_s);
    if (podnet->old_close_wait_s != 0)
        (void)file_write_setting(CLOSE_WAIT, close_wait);
    if (podnet->liberal_was_off)
        (void)file_write_setting(LIBERAL, "0");
    if (!podnet->forwarding_was_off)
        return 0;
    if (write_setting(FORWARDING, "0", error) < 0)
        return -1;
    return podnet->redirects_were_off ? write_setting(REDIRECTS, "0", error) : 0;
}

/* The driver clears the host-wide send_redirects, and never sets it again (wg_open). */
int podnet_wireguard_up(struct podnet *podnet, const char *name, struct error *error)
{
    const bool was_off = is_off("/proc/sys/net/ipv4/conf/all/send_redirects");
    if (podnet_link_up(podnet->socket, name, &podnet->wireguard_index, error) < 0)
        return -1;
    return was_off ? 0 : podnet_sysctl("ipv4", "all", "send_redirects", "1", error);
}

int podnet_restrict_link(const char *link, struct error *error)
{
    static const struct {
        const char *family, *name, *value;
    } settings[] = {
        /* Packets must come from the pod's own address. The interface has no address, so the
         * check stays strict even with conf.all.rp_filter=2. */
        {"ipv4", "rp_filter", "1"},
        {"ipv4", "accept_redirects", "0"},
        /* A router advertisement from a pod must not reroute the host. */
        {"ipv6", "accept_ra", "0"},
        {"ipv6", "accept_redirects", "0"},
        /* Disable IPv6: the rules cover only IPv4, so a pod could reach host listeners by
         * link-local address. */
        {"ipv6", "disable_ipv6", "1"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(settings); i++) {
        if (podnet_sysctl(settings[i].family, link, settings[i].name, settings[i].value, error) ==
            0)
            continue;
        if (!string_equal(settings[i].family, "ipv6") || error->errnum != ENOENT)
            return -1;
        *error = ERROR_INIT; /* A kernel without IPv6 lacks the setting, which is no failure. */
    }
    return 0;
}
