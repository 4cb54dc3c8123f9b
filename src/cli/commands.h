/* The client commands, in the order of `shoal help all`. */
#ifndef SHOAL_CLI_COMMANDS_H
#define SHOAL_CLI_COMMANDS_H

#include "cli/command.h"

/* The commands that `shoal help admin` lists. */
#define CLI_HEADING_ADMIN "Internals and rare recovery"

/* The commands that only `shoal help compat` lists. They serve the scripts and habits of other
 * tools, and Shoal's own commands or an edit of the file do the same. */
#define CLI_HEADING_COMPAT "For users of kubectl and Docker Compose"

/* Marks where the headings that features add are listed (hooks.h). */
#define CLI_HEADING_FEATURES ""

/* COMMAND(name) stands for the `struct cli_command` that is called command_name. */
/* clang-format off */
#define CLI_COMMANDS(HEADING, COMMAND) \
    HEADING("Compose projects") \
        COMMAND(up) \
        COMMAND(ps) \
        COMMAND(restart) \
        COMMAND(stop) \
        COMMAND(start) \
        COMMAND(rm) \
        COMMAND(rollback) \
        COMMAND(down) \
        COMMAND(build) \
        COMMAND(config) \
        COMMAND(convert) \
    HEADING("Objects") \
        COMMAND(apply) \
        COMMAND(get) \
        COMMAND(describe) \
        COMMAND(edit) \
        COMMAND(delete) \
    HEADING("Workloads and pods") \
        COMMAND(run) \
        COMMAND(scale) \
        COMMAND(logs) \
        COMMAND(exec) \
        COMMAND(debug) \
        COMMAND(cp) \
        COMMAND(port_forward) \
    HEADING("Troubleshooting") \
        COMMAND(status) \
        COMMAND(why) \
        COMMAND(events) \
        COMMAND(top) \
        COMMAND(dashboard) \
        COMMAND(net_check) \
    HEADING("Images and volumes") \
        COMMAND(image_load) \
        COMMAND(image_list) \
        COMMAND(image_pull) \
        COMMAND(image_push) \
        COMMAND(image_rm) \
        COMMAND(image_prune) \
        COMMAND(image_save) \
        COMMAND(volume_list) \
        COMMAND(volume_adopt) \
        COMMAND(volume_export) \
        COMMAND(volume_delete) \
        COMMAND(volume_move) \
        COMMAND(volume_failover) \
        COMMAND(volume_snapshot) \
        COMMAND(volume_snapshots) \
    HEADING("Nodes") \
        COMMAND(node_add) \
        COMMAND(node_remove) \
        COMMAND(node_upgrade) \
        COMMAND(cordon) \
        COMMAND(uncordon) \
        COMMAND(drain) \
        COMMAND(leave) \
        COMMAND(node_ban) \
        COMMAND(node_unban) \
    HEADING(CLI_HEADING_FEATURES) \
    HEADING("Access and keys") \
        COMMAND(context) \
        COMMAND(context_use) \
        COMMAND(login) \
        COMMAND(kubeconfig) \
        COMMAND(kubeconfig_merge) \
        COMMAND(access_create) \
        COMMAND(access_list) \
        COMMAND(access_revoke) \
        COMMAND(access_provider) \
        COMMAND(access_grant) \
        COMMAND(access_key) \
        COMMAND(key_list) \
        COMMAND(key_rotate) \
        COMMAND(key_retire) \
        COMMAND(key_revoke) \
    HEADING("Other") \
        COMMAND(help) \
        COMMAND(completion) \
        COMMAND(version) \
    HEADING(CLI_HEADING_ADMIN) \
        COMMAND(history) \
        COMMAND(quarantine_list) \
        COMMAND(quarantine_release) \
        COMMAND(rollback_check) \
        COMMAND(set_aside_list) \
        COMMAND(set_aside_restore) \
        COMMAND(set_aside_discard) \
        COMMAND(state_save) \
        COMMAND(state_repair) \
        COMMAND(state_restore) \
        COMMAND(gossip_status) \
        COMMAND(gossip_trace) \
        COMMAND(lease_list) \
    HEADING(CLI_HEADING_COMPAT) \
        COMMAND(compose) \
        COMMAND(pull) \
        COMMAND(create) \
        COMMAND(expose) \
        COMMAND(patch) \
        COMMAND(label) \
        COMMAND(annotate) \
        COMMAND(set_image) \
        COMMAND(autoscale) \
        COMMAND(diff) \
        COMMAND(wait) \
        COMMAND(explain) \
        COMMAND(api_resources) \
        COMMAND(attach) \
        COMMAND(rollout_status) \
        COMMAND(rollout_restart) \
        COMMAND(rollout_pause) \
        COMMAND(rollout_resume) \
        COMMAND(rollout_history) \
        COMMAND(rollout_undo)

/* clang-format on */

#define CLI_SKIP_HEADING(title)
#define CLI_DECLARE_COMMAND(name) extern const struct cli_command command_##name;
CLI_COMMANDS(CLI_SKIP_HEADING, CLI_DECLARE_COMMAND)

#endif
