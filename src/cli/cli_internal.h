/* Declarations shared by the files of this module. */
#ifndef SHOAL_CLI_INTERNAL_H
#define SHOAL_CLI_INTERNAL_H

#include "cli/cli.h"

struct buf;
struct cli_target;
struct client;

/* The state of one invocation. */
struct cli {
    const struct cli_program *program;
    struct cli_io io;
    struct cli_target *target; /* The agent to talk to. NULL unless the command is remote. */
    struct client *client;     /* Created on first use. */
    struct catalog *catalog;   /* See client/catalog.h. Created on first use. */
    json_t *confirmed;         /* The set of warnings that the user has accepted, or NULL. */
    const char *averted_harm;  /* The code of a warning that the command prevents, or NULL. */
};

/* ---- cli.c */
extern const struct cli_option cli_options_remote[]; /* Accepted by every remote command. */
extern const struct cli_option cli_options_help[];   /* Accepted by every command. */
/* `heading` is the title of the command's group in `shoal help`. */
typedef bool (*cli_command_visit)(void *context, const char *heading,
                                  const struct cli_command *command);
/* Visits all commands in the order of `shoal help`. The callback returns false to stop. */
void cli_each_command(const struct cli *cli, cli_command_visit visit, void *context);

/* Reports an unknown command and returns CLI_USAGE. */
int cli_unknown_command(struct cli *cli, const char *name);

/* Returns a hint about the Shoal equivalent of another tool's command, or NULL if there is none. */
const char *cli_command_hint(const char *word);

/* ---- connect.c */
/* Chooses the agent from the arguments, the environment and kubeconfig files, and sets the
 * arguments' default namespace. cli_connect() reports any error. */
void cli_choose_target(struct cli *cli, struct cli_arguments *arguments);
/* Returns true if the chosen agent is reached through its Unix socket. */
bool cli_target_is_local(const struct cli *cli);
/* Gets the client for the chosen agent. The first request opens the connection. */
int cli_connect(struct cli *cli, const struct cli_arguments *arguments, struct client **ret_client,
                struct error *error);
void cli_disconnect(struct cli *cli);
/* Appends $KUBECONFIG, or else ~/.kube/config. Returns false if neither variable is set. */
bool cli_default_kubeconfig(const struct cli *cli, struct buf *paths);

/* ---- help.c */
void help_overview(const struct cli *cli, FILE *out);
void help_command(const struct cli *cli, const struct cli_command *command, FILE *out);

/* ---- Commands */
extern const struct cli_command command_alert_add;
extern const struct cli_command command_alert_list;
extern const struct cli_command command_alert_remove;
extern const struct cli_command command_alert_test;
extern const struct cli_command command_access_create;
extern const struct cli_command command_access_list;
extern const struct cli_command command_access_revoke;
extern const struct cli_command command_annotate;
extern const struct cli_command command_api_resources;
extern const struct cli_command command_apply;
extern const struct cli_command command_attach;
extern const struct cli_command command_autoscale;
extern const struct cli_command command_backup_configure;
extern const struct cli_command command_backup_disable;
extern const struct cli_command command_backup_list;
extern const struct cli_command command_backup_run;
extern const struct cli_command command_backup_status;
extern const struct cli_command command_backup_verify;
extern const struct cli_command command_completion;
extern const struct cli_command command_convert;
extern const struct cli_command command_debug;
extern const struct cli_command command_delete;
extern const struct cli_command command_cordon;
extern const struct cli_command command_cp;
extern const struct cli_command command_create;
extern const struct cli_command command_dashboard;
extern const struct cli_command command_describe;
extern const struct cli_command command_down;
extern const struct cli_command command_rollback;
extern const struct cli_command command_drain;
extern const struct cli_command command_diff;
extern const struct cli_command command_edit;
extern const struct cli_command command_events;
extern const struct cli_command command_exec;
extern const struct cli_command command_explain;
extern const struct cli_command command_expose;
extern const struct cli_command command_uncordon;
extern const struct cli_command command_up;
extern const struct cli_command command_wait;
extern const struct cli_command command_get;
extern const struct cli_command command_gossip_status;
extern const struct cli_command command_gossip_trace;
extern const struct cli_command command_help;
extern const struct cli_command command_history;
extern const struct cli_command command_why;
extern const struct cli_command command_patch;
extern const struct cli_command command_pipeline_list;
extern const struct cli_command command_pipeline_logs;
extern const struct cli_command command_pipeline_run;
extern const struct cli_command command_plan;
extern const struct cli_command command_image_build;
extern const struct cli_command command_image_list;
extern const struct cli_command command_image_load;
extern const struct cli_command command_image_prune;
extern const struct cli_command command_image_pull;
extern const struct cli_command command_image_push;
extern const struct cli_command command_image_rm;
extern const struct cli_command command_image_save;
extern const struct cli_command command_key_list;
extern const struct cli_command command_key_revoke;
extern const struct cli_command command_key_rotate;
extern const struct cli_command command_kubeconfig;
extern const struct cli_command command_kubeconfig_merge;
extern const struct cli_command command_label;
extern const struct cli_command command_lease_list;
extern const struct cli_command command_lease_reset;
extern const struct cli_command command_lease_show;
extern const struct cli_command command_logs;
extern const struct cli_command command_leave;
extern const struct cli_command command_net_check;
extern const struct cli_command command_quarantine_list;
extern const struct cli_command command_quarantine_release;
extern const struct cli_command command_set_aside_list;
extern const struct cli_command command_set_aside_restore;
extern const struct cli_command command_set_aside_discard;
extern const struct cli_command command_node_add;
extern const struct cli_command command_node_remove;
extern const struct cli_command command_node_ban;
extern const struct cli_command command_node_unban;
extern const struct cli_command command_node_upgrade;
extern const struct cli_command command_restore;
extern const struct cli_command command_rollout_pause;
extern const struct cli_command command_rollout_restart;
extern const struct cli_command command_rollout_resume;
extern const struct cli_command command_rollout_history;
extern const struct cli_command command_rollout_undo;
extern const struct cli_command command_rollout_status;
extern const struct cli_command command_port_forward;
extern const struct cli_command command_run;
extern const struct cli_command command_scale;
extern const struct cli_command command_set_image;
extern const struct cli_command command_state_restore;
extern const struct cli_command command_state_save;
extern const struct cli_command command_status;
extern const struct cli_command command_top;
extern const struct cli_command command_version;
extern const struct cli_command command_volume_adopt;
extern const struct cli_command command_volume_failover;
extern const struct cli_command command_volume_delete;
extern const struct cli_command command_volume_list;
extern const struct cli_command command_volume_move;
extern const struct cli_command command_volume_restore;
extern const struct cli_command command_volume_snapshot;
extern const struct cli_command command_volume_snapshots;

#endif
