/* Puts the pods' interfaces in a zone of their own, and allows their traffic with policies
 * (firewalld.policy(5), since firewalld 0.9). A positive priority lets the rules of the
 * administrator's zones apply first. firewalld itself accepts translated connections, such as those
 * to Services. */
#include <errno.h>
#include <sys/stat.h>

#include "firewalls.h"
#include "network/podnet.h"
#include "os/program.h"

#define ZONES_DIR    "/etc/firewalld/zones"
#define POLICIES_DIR "/etc/firewalld/policies"
#define XML_HEADER                                                                                 \
    "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<!-- Written by `shoal install`. -->\n"
#define POLICY(target, from, to)                                                                   \
    XML_HEADER "<policy priority=\"100\" target=\"" target "\">\n"                                 \
               "  <ingress-zone name=\"" from "\"/>\n  <egress-zone name=\"" to "\"/>\n"

/* The zone is first, because the policies refer to it. */
static const struct {
    const char *path;
    const char *text; /* NULL for the text of format_host_policy(). */
} firewalld_files[] = {
    {ZONES_DIR "/shoal.xml", XML_HEADER "<zone>\n  <interface name=\"" PODNET_LINK_PREFIX "+\"/>\n"
                                        "  <service name=\"dns\"/>\n</zone>\n"},
    {POLICIES_DIR "/shoal-from-pods.xml", POLICY("ACCEPT", "shoal", "ANY") "</policy>\n"},
    {POLICIES_DIR "/shoal-to-pods.xml", POLICY("ACCEPT", "ANY", "shoal") "</policy>\n"},
    {POLICIES_DIR "/shoal-to-host.xml", NULL},
};
#define FIREWALLD_FILES_COUNT (sizeof(firewalld_files) / sizeof(firewalld_files[0]))

static bool firewalld_is_active(void)
{
    struct error ignored = ERROR_INIT;
    return program_run("firewall-cmd --state", PROGRAM_SHOW_NOTHING, &ignored) == 0;
}

static void format_host_policy(const struct firewall_needs *needs, struct buf *text)
{
    buf_append_text(text, POLICY("CONTINUE", "ANY", "HOST"));
    for (size_t i = 0; i < needs->ports_count; i++)
        buf_printf(text, "  <port port=\"%u\" protocol=\"%s\"/>\n", needs->ports[i].number,
                   needs->ports[i].protocol);
    /* Other nodes test the pod network at this node's DNS server. The default range may include the
     * host's own address, so the source is restricted too. */
    buf_append_text(text, "  <rule family=\"ipv4\">");
    if (needs->pod_cidr != NULL)
        buf_printf(text, "<destination address=\"%s\"/>", needs->pod_cidr);
    else
        buf_append_text(
            text, "<source address=\"10.128.0.0/9\"/><destination address=\"10.128.0.0/9\"/>");
    buf_append_text(text, "<port port=\"53\" protocol=\"tcp\"/><accept/></rule>\n</policy>\n");
}

static int write_firewalld_files(const char *host_policy, struct error *error)
{
    int changed = 0;
    if ((mkdir(ZONES_DIR, 0750) < 0 && errno != EEXIST) ||
        (mkdir(POLICIES_DIR, 0750) < 0 && errno != EEXIST))
        return error_set_errno(error, errno, "cannot create a directory in /etc/firewalld");
    for (size_t i = 0; i < FIREWALLD_FILES_COUNT && changed >= 0; i++) {
        const char *text = firewalld_files[i].text;
        int result =
            firewall_write(firewalld_files[i].path, text != NULL ? text : host_policy, error);
        changed = result != 0 ? result : changed;
    }
    return changed;
}

static int remove_firewalld_files(struct error *error)
{
    int changed = 0;
    for (size_t i = FIREWALLD_FILES_COUNT; i > 0 && changed >= 0; i--) {
        int result = firewall_unlink(firewalld_files[i - 1].path, error);
        changed = result != 0 ? result : changed;
    }
    return changed;
}

/* A reload with an invalid configuration could lock the administrator out. */
static int reload_firewalld(struct error *error)
{
    return firewall_run("firewall-cmd --check-config", error) < 0
               ? -1
               : firewall_run("firewall-cmd --reload", error);
}

static int firewalld_add(const struct firewall_needs *needs, struct error *error)
{
    struct buf host_policy = BUF_INIT;
    struct error ignored = ERROR_INIT;
    format_host_policy(needs, &host_policy);
    int result = write_firewalld_files(buf_text(&host_policy), error);
    buf_fini(&host_policy);
    if (result == 0 || (result > 0 && reload_firewalld(error) == 0))
        return result;
    (void)remove_firewalld_files(&ignored);
    return -1;
}

static int firewalld_remove(struct error *error)
{
    int result = remove_firewalld_files(error);
    return result > 0 && firewalld_is_active() && reload_firewalld(error) < 0 ? -1 : result;
}

const struct firewall firewall_firewalld = {.name = "firewalld",
                                            .is_active = firewalld_is_active,
                                            .add = firewalld_add,
                                            .remove = firewalld_remove};
