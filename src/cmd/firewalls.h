/* Configures the host's ufw, firewalld and NetworkManager for Shoal (docs/adr/0158). Shoal's rules
 * are in files or blocks of their own, so that removing them leaves all other rules intact. */
#ifndef SHOAL_CMD_FIREWALLS_H
#define SHOAL_CMD_FIREWALLS_H

#include "cli/cli.h"
#include "src/cmd/installation.h"

#define FIREWALL_PORTS_MAX 7

/* What the agent listens on. */
struct firewall_needs {
    struct firewall_port {
        uint16_t number;
        const char *protocol; /* "tcp" or "udp" */
    } ports[FIREWALL_PORTS_MAX];
    size_t ports_count;
    const char *pod_cidr; /* NULL if the agent chooses the subnet. */
};

struct firewall {
    const char *name;
    bool (*is_active)(void);
    /* Both return 1 if they have changed something, 0 if there was nothing to do, or -1. */
    int (*add)(const struct firewall_needs *needs, struct error *error);
    int (*remove)(struct error *error); /* Also works while the firewall is inactive. */
};

extern const struct firewall firewall_ufw, firewall_firewalld;

/* Both print a line for each program whose configuration they change, and can be repeated. */
int firewalls_configure(struct cli *cli, const struct installation *installation,
                        struct error *error);
int firewalls_restore(struct cli *cli, struct error *error);
/* Like firewalls_configure(). Without ports, it allows only the traffic of Shoal's interfaces. */
int firewalls_allow(struct cli *cli, const struct firewall_needs *needs, struct error *error);

/* ---- For the implementations */

/* Runs a command that must succeed. Its errors go to stderr. */
int firewall_run(const char *command, struct error *error);
/* Replaces a file unless it already has this text. Returns 1 if it did, 0 if not, or -1. */
int firewall_write(const char *path, const char *text, struct error *error);
/* Returns 1 if the file existed, 0 if not, or -1. */
int firewall_unlink(const char *path, struct error *error);

#endif
