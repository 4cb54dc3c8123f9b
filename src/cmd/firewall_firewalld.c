/* Puts the pods' interfaces in a zone of their own, and allows their traffic with policies
 * (firewalld.policy(5), since firewalld 0.9). A positive priority lets the rules of the
 * administrator's zones apply first. firewalld itself accepts translated connections, such as those
 * to Services. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "network/podnet.h"
#include "os/file.h"
#include "os/program.h"
#include "src/cmd/firewalls.h"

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
#define FIREWALLD_FILES_COUNT ARRAY_LENGTH(firewalld_files)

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

static bool files_are_current(const char *host_policy)
{
    bool are_current = true;
    for (size_t i = 0; i < FIREWALLD_FILES_COUNT && are_current; i++) {
        const char *text = firewalld_files[i].text;
        buf_auto_t old = BUF_INIT;
        struct error ignored = ERROR_INIT;
        are_current = file_read_optional(firewalld_files[i].path, BUF_LIMIT_BYTES_DEFAULT, &old,
                                         &ignored) == 0 &&
                      string_equal(buf_text(&old), text != NULL ? text : host_policy);
    }
    return are_current;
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

/* Returns true if the lines of `zone`, which end with an empty one, have the whole word. */
static bool zone_has_word(const char *zone, const char *word)
{
    const char *end = strstr(zone, "\n\n");
    for (const char *at = zone; (at = strstr(at, word)) != NULL && (end == NULL || at < end); at++)
        if (at > zone && strchr(" \t", at[-1]) != NULL && strchr(" \n", at[strlen(word)]) != NULL)
            return true;
    return false;
}

/* Returns the lines of a zone in the output of --list-all-zones, or NULL. */
static const char *find_zone(const char *listing, const char *name)
{
    for (const char *at = listing; (at = strstr(at, name)) != NULL; at++)
        if ((at == listing || at[-1] == '\n') && strchr(" \n", at[strlen(name)]) != NULL)
            return at;
    return NULL;
}

/* Returns something that a zone allows in `runtime` but not in `permanent`, or NULL. Both are the
 * output of --list-all-zones. The result points into `runtime`, which is modified. */
static const char *find_temporary_rule(char *runtime, const char *permanent)
{
    const char *zone = NULL;
    char *lines = NULL, *words = NULL;
    for (char *line = strtok_r(runtime, "\n", &lines); line != NULL;
         line = strtok_r(NULL, "\n", &lines)) {
        if (line[0] == '\t') { /* A rich rule. */
            if (zone != NULL && strstr(line, " accept") != NULL && !zone_has_word(zone, line + 1))
                return line + 1;
            continue;
        }
        const char *word = strtok_r(line, " ", &words);
        if (word == line)
            zone = find_zone(permanent, word);
        else if (word != NULL && zone != NULL &&
                 STRING_IS_ONE_OF(word, "sources:", "services:", "ports:"))
            while ((word = strtok_r(NULL, " ", &words)) != NULL)
                if (!zone_has_word(zone, word))
                    return word;
    }
    return NULL;
}

/* A reload discards the rules that are not permanent, and one of them may admit the administrator.
 */
static int check_temporary_rules(struct error *error)
{
    buf_auto_t runtime = BUF_INIT, permanent = BUF_INIT;
    struct error ignored = ERROR_INIT;
    MEM_AUTO char *text = NULL;
    const char *rule = NULL;
    if (program_read("firewall-cmd --list-all-zones", &runtime, &ignored) == 0 &&
        program_read("firewall-cmd --permanent --list-all-zones", &permanent, &ignored) == 0) {
        text = mem_strdup(buf_text(&runtime));
        rule = find_temporary_rule(text, buf_text(&permanent));
    }
    return rule == NULL ? 0
                        : error_set(error, ERROR_CONFLICT,
                                    "a reload would discard the temporary rule for %s; keep "
                                    "it with `firewall-cmd --runtime-to-permanent` or "
                                    "discard it with `firewall-cmd --reload`, and try again",
                                    rule);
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
    buf_auto_t host_policy = BUF_INIT;
    struct error ignored = ERROR_INIT;
    format_host_policy(needs, &host_policy);
    if (!files_are_current(buf_text(&host_policy)) && check_temporary_rules(error) < 0)
        return -1;
    int result = write_firewalld_files(buf_text(&host_policy), error);
    if (result == 0 || (result > 0 && reload_firewalld(error) == 0))
        return result;
    (void)remove_firewalld_files(&ignored);
    return -1;
}

static int firewalld_remove(struct error *error)
{
    if (access(firewalld_files[0].path, F_OK) == 0 && check_temporary_rules(error) < 0)
        return -1;
    int result = remove_firewalld_files(error);
    return result > 0 && firewalld_is_active() && reload_firewalld(error) < 0 ? -1 : result;
}

const struct firewall firewall_firewalld = {.name = "firewalld",
                                            .is_active = firewalld_is_active,
                                            .add = firewalld_add,
                                            .remove = firewalld_remove};
