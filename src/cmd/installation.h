/* The files that `shoal install` creates and `shoal uninstall` removes. */
#ifndef SHOAL_CMD_INSTALLATION_H
#define SHOAL_CMD_INSTALLATION_H

#include "base/error.h"

#define BINARY      "/usr/local/bin/shoal"
#define SETTINGS    "/etc/shoal"
#define FLAGS       SETTINGS "/agent.conf"
#define TOKEN       SETTINGS "/token"
#define UNIT        "/etc/systemd/system/shoal.service"
#define SYSTEMD_DIR "/run/systemd/system" /* Exists if systemd is running. */

/* Runs a space-separated systemctl command line, and fails unless it succeeds. */
int service_control(const char *command, struct error *error);

#endif
