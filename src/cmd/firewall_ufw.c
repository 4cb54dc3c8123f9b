/* Opens the ports with an application profile, so that an administrator's rule for the same port is
 * neither changed nor removed. ufw's commands cannot match connection marks, so the rules for pods
 * are a block in after.rules (ufw-framework(8)). They apply after the administrator's rules. */
#include <string.h>
#include <unistd.h>

#include "network/podnet.h"
#include "os/file.h"
#include "os/program.h"
#include "src/cmd/firewalls.h"

#define UFW_PROFILE     "/etc/ufw/applications.d/shoal"
#define UFW_USER_RULES  "/etc/ufw/user.rules"
#define UFW_USER6_RULES "/etc/ufw/user6.rules"
#define UFW_AFTER_RULES "/etc/ufw/after.rules"
#define BLOCK_BEGIN "\n# BEGIN Shoal. `shoal install` and `shoal uninstall` maintain this block.\n"
#define BLOCK_END   "# END Shoal\n"

static bool file_contains(const char *path, const char *text)
{
    buf_auto_t content = BUF_INIT;
    struct error ignored = ERROR_INIT;
    return file_read_optional(path, BUF_LIMIT_BYTES_DEFAULT, &content, &ignored) == 0 &&
           strstr(buf_text(&content), text) != NULL;
}

/* The settings stay when the package is removed. */
static bool ufw_is_installed(void)
{
    struct error ignored = ERROR_INIT;
    return program_run("ufw version", PROGRAM_SHOW_NOTHING, &ignored) >= 0;
}

/* ENABLED=yes in ufw.conf is not enough: `systemctl stop ufw` leaves it, and a reload would then
 * start the firewall. */
static bool ufw_is_active(void)
{
    buf_auto_t status = BUF_INIT;
    struct error ignored = ERROR_INIT;
    return program_read("env LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin ufw status", &status,
                        &ignored) == 0 &&
           strstr(buf_text(&status), "Status: active") != NULL;
}

/* Returns true for Shoal's own rule, and for one that an administrator has put in its place. */
static bool profile_is_used(void)
{
    return file_contains(UFW_USER_RULES, "dapp_Shoal'") ||
           file_contains(UFW_USER6_RULES, "dapp_Shoal'");
}

static void append_block(struct buf *text)
{
    buf_printf(text,
               BLOCK_BEGIN "*filter\n"
                           "-A ufw-after-input -m connmark --mark %#x/%#x -j ACCEPT\n"
                           "-A ufw-after-input -i " PODNET_LINK_PREFIX
                           "+ -m conntrack --ctstate DNAT -j ACCEPT\n"
                           "-A ufw-after-forward -i " PODNET_LINK_PREFIX "+ -j ACCEPT\n"
                           "-A ufw-after-forward -o " PODNET_LINK_PREFIX "+ -j ACCEPT\n"
                           "-A ufw-after-forward -m connmark --mark %#x/%#x -j ACCEPT\n"
                           "COMMIT\n" BLOCK_END,
               PODNET_CONNECTION_MARK, PODNET_CONNECTION_MARK, PODNET_CONNECTION_MARK,
               PODNET_CONNECTION_MARK);
}

/* Replaces the block of `old` in place, or appends one. Removes it unless `has_block` is set. */
static int edit_block(const char *old, bool has_block, struct buf *edited, struct error *error)
{
    const char *begin = strstr(old, BLOCK_BEGIN);
    const char *end = begin != NULL ? strstr(begin, BLOCK_END) : NULL;
    if (begin != NULL && end == NULL)
        return error_set(error, ERROR_INVALID,
                         "Shoal's block in " UFW_AFTER_RULES
                         " has no end; delete the block and try again");
    buf_append(edited, old, begin != NULL ? (size_t)(begin - old) : strlen(old));
    if (has_block)
        append_block(edited);
    if (end != NULL)
        buf_append_text(edited, end + strlen(BLOCK_END));
    return 0;
}

/* Returns 1 if the file has changed. If ufw rejects it, the previous rules are restored. */
static int set_block(bool has_block, struct error *error)
{
    buf_auto_t old = BUF_INIT, edited = BUF_INIT;
    struct error ignored = ERROR_INIT;
    int result = file_read_optional(UFW_AFTER_RULES, BUF_LIMIT_BYTES_DEFAULT, &old, error);
    if (result == 0)
        result = edit_block(buf_text(&old), has_block, &edited, error);
    if (result == 0)
        result = firewall_write(UFW_AFTER_RULES, buf_text(&edited), error);
    if (result > 0 && ufw_is_active() && firewall_run("ufw reload", error) < 0) {
        (void)firewall_write(UFW_AFTER_RULES, buf_text(&old), &ignored);
        (void)program_run("ufw reload", PROGRAM_SHOW_NOTHING, &ignored);
        result = -1;
    }
    return result;
}

static int write_profile(const struct firewall_needs *needs, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, "[Shoal]\ntitle=Shoal\ndescription=Container orchestrator\nports=");
    for (size_t i = 0; i < needs->ports_count; i++)
        buf_printf(&text, "%s%u/%s", i > 0 ? "|" : "", needs->ports[i].number,
                   needs->ports[i].protocol);
    buf_append_text(&text, "\n");
    return firewall_write(UFW_PROFILE, buf_text(&text), error);
}

static int ufw_add(const struct firewall_needs *needs, struct error *error)
{
    const int block_changed = set_block(true, error);
    if (block_changed < 0 || needs->ports_count == 0)
        return block_changed;
    const int profile_changed = write_profile(needs, error);
    if (profile_changed < 0)
        return -1;
    if (!profile_is_used())
        return firewall_run("ufw allow Shoal", error) < 0 ? -1 : 1;
    if (profile_changed == 0)
        return block_changed;
    /* The update does not reload the rules in an SSH session. */
    if (firewall_run("ufw app update Shoal", error) == 0 && firewall_run("ufw reload", error) == 0)
        return 1;
    (void)unlink(UFW_PROFILE); /* The next attempt must not skip the update. */
    return -1;
}

static int ufw_remove(struct error *error)
{
    const bool has_profile = access(UFW_PROFILE, F_OK) == 0;
    if (has_profile && ufw_is_installed() && firewall_run("ufw delete allow Shoal", error) < 0)
        return -1;
    /* An administrator's rules cannot be deleted by name without the profile. */
    if (has_profile && !profile_is_used() && firewall_unlink(UFW_PROFILE, error) < 0)
        return -1;
    const int block_changed = set_block(false, error);
    return block_changed != 0 ? block_changed : has_profile;
}

const struct firewall firewall_ufw = {
    .name = "ufw", .is_active = ufw_is_active, .add = ufw_add, .remove = ufw_remove};
