/* shoal restore */
#include "backup_objects.h"

static const struct cli_option options[] = {
    {.name = "list", .help = "show the objects in the backup, and change nothing"},
    {.name = "output",
     .letter = 'o',
     .value = "json|yaml",
     .help = "with --list: print them whole"},
    {.name = "namespace",
     .letter = 'n',
     .value = "NAME",
     .help = "select objects in this namespace"},
    {.name = "all-namespaces", .letter = 'A', .help = "select objects in every namespace"},
    {.name = "overwrite", .help = "also replace selected objects that exist"},
    {.name = "dry-run", .help = "show what would happen to the selected objects"},
    {.name = "data-dir", .value = "DIR", .help = "of this node's agent [/var/lib/shoal]"},
    {.name = "new-identity",
     .help = "as another node: new key, nothing of what the old one ran or promised"},
    {.name = "force", .help = "replace a state that is there; it is kept beside"},
    {.name = NULL},
};

static int restore_state(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct buf unopened = BUF_INIT;
    bool requested = cli_flag(arguments, "new-identity", false), new_identity = requested;
    if (cli->program->restore_of_stopped(
            cli_value(arguments, "data-dir"), cli_operand(arguments, 0),
            cli_flag(arguments, "force", false), &new_identity, &unopened, &error) < 0) {
        buf_fini(&unopened);
        return cli_fail(cli, &error);
    }
    if (new_identity && !requested)
        cli_print(cli, "the volumes on this disk belong to another node, so the node key in the "
                       "backup is not used");
    if (unopened.size_bytes > 0) {
        cli_print(cli, "these Secrets open only in a cluster that still has their key; else write "
                       "them anew:");
        cli_print(cli, buf_text(&unopened));
    }
    buf_fini(&unopened);
    cli_print(cli, new_identity
                       ? "restored as a new node; start the agent, with --join if others live"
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
        return cli_misused(cli, arguments, "say from which file: shoal restore FILE");
    if (!lists && cli_value(arguments, "output") != NULL)
        return cli_misused(cli, arguments, "--output needs --list");
    if (selects &&
        (cli_flag(arguments, "force", false) || cli_flag(arguments, "new-identity", false)))
        return cli_misused(cli, arguments,
                           "--force and --new-identity restore a whole node; to replace selected "
                           "objects, use --overwrite");
    if (!selects &&
        (cli_flag(arguments, "dry-run", false) || cli_flag(arguments, "overwrite", false) ||
         cli_value(arguments, "server") != NULL))
        return cli_misused(cli, arguments, "select objects: KIND/NAME, KIND, -n NAMESPACE or -A");
    return selects ? use_objects(cli, arguments) : restore_state(cli, arguments);
}

const struct cli_command command_restore = {
    .name = "restore",
    .synopsis = "FILE [KIND [NAME...] | KIND/NAME...]",
    .summary = "restore objects, or the state of this node, from a backup",
    .description =
        "With objects, a kind or a namespace, restores those into the running cluster. Objects "
        "that\n"
        "exist are kept unless you give --overwrite. Jobs and PVCs are restored only by name, "
        "since\n"
        "a Job would run again and a backup has no volume data.\n"
        "\n"
        "With only FILE, replaces the state of this node, whose agent must not run. The backup is\n"
        "verified first, and takes its place at once or not at all. If other nodes are running, "
        "use\n"
        "--new-identity: the node then gets from them what is newer, and what was deleted since "
        "is\n"
        "deleted again.",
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
