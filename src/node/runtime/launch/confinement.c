/* Checks that the node can enforce a container's restrictions, and loads the default AppArmor
 * profile. */
#include "src/node/runtime/launch/confinement.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/wait.h>

#include "base/text.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "src/node/runtime/shim/protocol.h"

#define APP_ARMOR_ENABLED  "/sys/module/apparmor/parameters/enabled"
#define APP_ARMOR_PROFILES "/sys/kernel/security/apparmor/profiles"
#define APP_ARMOR_PARSER   "/sbin/apparmor_parser"

/* Allows what the namespaces, capabilities and masks of a container already restrict, and takes
 * away the same things as the default profiles of Docker and containerd (apparmor.d(5)). */
static const char default_profile[] =
    "profile " RUNTIME_APP_ARMOR_DEFAULT " flags=(attach_disconnected,mediate_deleted) {\n"
    "  capability, file, network, unix, umount,\n"
    "  signal (receive) peer=unconfined,\n"
    "  signal peer=" RUNTIME_APP_ARMOR_DEFAULT ",\n"
    "  ptrace peer=" RUNTIME_APP_ARMOR_DEFAULT ",\n"
    "  deny mount,\n"
    "  deny /proc/{kcore,kmem,mem,sysrq-trigger} rwklx,\n"
    "  deny /proc/* w,\n"
    "  deny /proc/{acpi,asound,bus,driver,fs,irq,scsi,tty}/** w,\n"
    "  deny /proc/sys/[^k]** w,\n"
    "  deny /proc/sys/kernel/{?,??,[^s]**,s[^h]**,sh[^m]**} w,\n"
    "  deny /sys/{[^f]*,f[^s]*,fs/[^c]*,fs/c[^g]*}/** wklx,\n"
    "  deny /sys/{firmware,kernel/security,devices/virtual/powercap}/** rwklx,\n"
    "}\n";

/* Each line of the list is "NAME (MODE)". */
static bool is_profile_loaded(const char *name)
{
    FILE *file = fopen(APP_ARMOR_PROFILES, "re");
    char *line = NULL;
    size_t capacity_bytes = 0;
    const size_t length = strlen(name);
    bool found = false;
    while (file != NULL && !found && getline(&line, &capacity_bytes, file) > 0)
        found = strncmp(line, name, length) == 0 && strrchr(line, ' ') == line + length;
    free(line);
    if (file != NULL)
        (void)fclose(file);
    return found;
}

/* Only the host's parser knows the binary format that its kernel reads. */
static int load_default_profile(struct error *error)
{
    char program[] = APP_ARMOR_PARSER, options[] = "-Kr"; /* Skip the cache, and replace. */
    posix_spawn_file_actions_t actions;
    pid_t pid = 0;
    int status = 0;
    fd_auto_t fd = memfd_create("profile", MFD_CLOEXEC);
    if (fd < 0 || pwrite(fd, default_profile, sizeof(default_profile) - 1, 0) < 0)
        return error_set_errno(error, errno, "cannot load the default AppArmor profile");
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawn_file_actions_adddup2(&actions, fd, STDIN_FILENO);
    const int errnum = posix_spawn(&pid, program, &actions, NULL,
                                   (char *[]){program, options, NULL}, (char *[]){NULL});
    posix_spawn_file_actions_destroy(&actions);
    if (errnum != 0)
        return error_set_errno(error, errnum,
                               "cannot load the default AppArmor profile; install the package "
                               "apparmor on the node: " APP_ARMOR_PARSER);
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    return status == 0 ? 0
                       : error_set(error, ERROR_IO,
                                   APP_ARMOR_PARSER " did not load the default AppArmor profile; "
                                                    "see the agent's log");
}

static bool host_has_app_armor(void)
{
    char enabled[4] = "";
    (void)file_read_string(AT_FDCWD, APP_ARMOR_ENABLED, enabled, sizeof(enabled));
    return enabled[0] == 'Y' && access(APP_ARMOR_PROFILES, F_OK) == 0;
}

static int prepare_app_armor(const char *name, struct error *error)
{
    if (!host_has_app_armor())
        return error_set(error, ERROR_UNSUPPORTED,
                         "Cannot enforce AppArmor: AppArmor is not enabled on the host");
    if (is_profile_loaded(name))
        return 0;
    return string_equal(name, RUNTIME_APP_ARMOR_DEFAULT)
               ? load_default_profile(error)
               : error_set(error, ERROR_UNSUPPORTED,
                           "the AppArmor profile \"%.200s\" is not loaded on the node; load it "
                           "with apparmor_parser",
                           name);
}

bool runtime_has_recursive_read_only(void)
{
    return mount_setattr(-1, "", 0, NULL, 0) == 0 || errno != ENOSYS;
}

int confinement_prepare(const struct runtime_container *container, struct error *error)
{
    bool needs_recursion = false;
    for (size_t i = 0; i < container->mounts_count; i++)
        needs_recursion =
            needs_recursion || container->mounts[i].recursion == RUNTIME_RECURSION_REQUIRED;
    if (needs_recursion && !runtime_has_recursive_read_only())
        return error_set(error, ERROR_UNSUPPORTED,
                         "recursiveReadOnly: Enabled needs Linux 5.12 or later");
    return container->app_armor != NULL ? prepare_app_armor(container->app_armor, error) : 0;
}
