/* The files that `shoal install` creates and `shoal uninstall` removes. */
#ifndef SHOAL_CMD_INSTALLATION_H
#define SHOAL_CMD_INSTALLATION_H

#include <sys/types.h>

#include "base/error.h"

#define BINARY      "/usr/local/bin/shoal"
#define SETTINGS    "/etc/shoal"
#define FLAGS       SETTINGS "/agent.conf"
#define TOKEN       SETTINGS "/token"
#define UNIT        "/etc/systemd/system/shoal.service"
#define PODS_UNIT   "/etc/systemd/system/shoal-pods.service"
#define SYSTEMD_DIR "/run/systemd/system" /* Exists if systemd is running. */

#define FLAGS_BYTES_MAX 65536

/* The options of the installed agent that affect the host. They point into `text` or to constants.
 */
struct installation {
    const char *data_dir, *run_dir, *cgroup_parent;
    const char *log_dir, *listen, *pod_cidr, *api_port, *http_port, *https_port; /* Or NULL. */
    char text[FLAGS_BYTES_MAX];
};

/* Reads FLAGS. If it does not exist, all options have their defaults. */
int installation_read(struct installation *installation, struct error *error);
/* Both replace the file atomically and durably. */
int installation_write(const char *path, const void *data, size_t size_bytes, mode_t mode,
                       struct error *error);
int installation_copy(const char *from, const char *to, mode_t mode, struct error *error);

/* Runs a space-separated systemctl command line, and fails unless it succeeds. */
int service_control(const char *command, struct error *error);

#endif
