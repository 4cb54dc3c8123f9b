/* shoal restore: restores selected objects or a whole node from a backup. */
#include "backup_objects.h"

static const struct cli_option options[] = {
    {.name = "list", .help = "List the objects in the backup without changing anything"},
    {.name = "output", .letter = 'o', .value = "json|yaml", .help = "Output format for --list"},
    {.name = "namespace",
     .letter = 'n',
     .value = "NAME",
     .help = "Select objects in this namespace"},
    {.name = "all-namespaces", .letter = 'A', .help = "Select objects in every namespace"},
    {.name = "overwrite", .help = "Also replace selected objects that already exist"},
    {.name = "dry-run", .help = "Show what would happen to the selected objects"},
    {.name = "data-dir",
     .value = "DIR",
     .help = "Data directory of this node's agent (default: /var/lib/shoal)"},
    {.name = "new-identity",
     .help = "Restore as a new node, without the old node's key, pods or votes"},
    {.name = "force", .help = "Replace existing state, keeping a copy of it"},
    {.name = NULL},
};

static int restore_state(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct buf unopened = BUF_INIT;
    bool requested = cli_flag(arguments, "new-identity", false), new_identity = requested;
    if (cli->program->restore_offline(cli_value(arguments, "data-dir"), cli_operand(arguments, 0),
                                      cli_flag(arguments, "force", false), &new_identity, &unopened,
                                      &error) < 0) {
        buf_fini(&unopened);
        return cli_fail(cli, &error);
    }
    if (new_identity && !requested)
        cli_print(cli, "this node gets a new identity, because the backup has no node key that "
                       "belongs to this disk");
    if (unopened.size_bytes > 0) {
        cli_print(cli, "only a cluster that still has their key can decrypt these Secrets; "
                       "otherwise recreate them:");
        cli_print(cli, buf_text(&unopened));
    }
    buf_fini(&unopened);
    cli_print(
        cli, new_identity
                 ? "restored as a new node; start the agent, with --join if other nodes are running"
                 : "restored; start the agent as before");
    return CLI_OK;
}

static int use_objects(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct backup_objects objects;
    int code = CLI_OK;
    if (backup_objects_select(cli, arguments, &objects, &error) < 0)
        code = cli_fail(cli, &error);
    else if (cli_flag(arguments, "list", false))
        code = backup_objects_print(cli, arguments, &objects);
    else
        code = backup_objects_restore(cli, arguments, &objects);
    backup_objects_fini(&objects);
    return code;
}

static int run_restore(struct cli *cli, const struct cli_arguments *arguments)
{
    bool lists = cli_flag(arguments, "list", false);
    bool selects = lists || cli_operands_count(arguments) > 1 ||
                   cli_value(arguments, "namespace") != NULL ||
                   cli_flag(arguments, "all-namespaces", false);
    if (cli_operands_count(arguments) == 0)
        return cli_usage_error(cli, arguments, "specify a backup file: shoal restore FILE");
    if (!lists && cli_value(arguments, "output") != NULL)
        return cli_usage_error(cli, arguments, "--output requires --list");
    if (selects &&
        (cli_flag(arguments, "force", false) || cli_flag(arguments, "new-identity", false)))
        return cli_usage_error(
            cli, arguments,
            "--force and --new-identity restore a whole node; to replace selected "
            "objects, use --overwrite");
    if (!selects &&
        (cli_flag(arguments, "dry-run", false) || cli_flag(arguments, "overwrite", false) ||
         cli_value(arguments, "server") != NULL))
        return cli_usage_error(cli, arguments,
                               "select objects: KIND/NAME, KIND, -n NAMESPACE or -A");
    return selects ? use_objects(cli, arguments) : restore_state(cli, arguments);
}

const struct cli_command command_restore = {
    .name = "restore",
    .synopsis = "FILE [KIND [NAME...] | KIND/NAME...]",
    .summary = "Restore objects or this node's state from a backup",
    .description =
        "Given objects, a kind or a namespace, restores them into the running cluster. Existing\n"
        "objects are kept unless you pass --overwrite. Jobs and PVCs are restored only by name, "
        "since\n"
        "a Job would run again and a backup has no volume data.\n\n"
        "Given only FILE, replaces the state of this node, whose agent must be stopped. The backup "
        "is\n"
        "verified first and installed atomically. If other nodes are running, use --new-identity:\n"
        "the node then receives newer changes and deletions from them.",
    .examples = "shoal restore saved --list\n"
                "shoal restore saved deployment/web secret/web-tls -n shop\n"
                "shoal restore saved -n shop --dry-run              # a whole namespace\n"
                "shoal restore saved configmap/settings --overwrite\n"
                "shoal restore saved --new-identity                 # this node's whole state",
    .options = options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .run = run_restore,
};
