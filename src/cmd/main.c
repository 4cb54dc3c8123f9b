/* The entry point of the `shoal` binary: the agent, the client commands, and the
 * agent's child processes (shim, ingress proxy, API proxy and builder). */
#include <stdio.h>
#include <string.h>

#include "agent/agent.h"
#include "agent/backup.h"
#include "base/text.h"
#include "builder/builder.h"
#include "ingress/api_proxy.h"
#include "ingress/process.h"
#include "runtime/shim.h"
#include "src/cmd/cmd_internal.h"
#include "src/cmd/installation.h"

/* An upgrade must not keep an installed agent from starting. Unless a removed option is among the
 * saved ones, it is an error. Returns the new `argc`. */
static int drop_removed_option(int argc, char **argv)
{
    static const char removed[] = "--accept-minority-writes";
    if (argc < 2 || !string_equal(argv[1], "agent"))
        return argc;
    struct installation saved = {.data_dir = NULL};
    if (installation_read(&saved, &ERROR_INIT) < 0 ||
        memmem(saved.text, sizeof(saved.text), removed, strlen(removed)) == NULL)
        return argc;
    int kept = 2;
    fprintf(stderr, "Warning: %s was removed and has no effect; delete it from " FLAGS "\n",
            removed);
    for (int i = kept; i < argc; i++)
        if (!string_has_prefix(argv[i], removed))
            argv[kept++] = argv[i];
    argv[kept] = NULL;
    return kept;
}

int main(int argc, char **argv)
{
    static const struct cli_command *const commands[] = {
        &command_agent,          &command_install,
        &command_shutdown,       &command_uninstall,
        &command_doctor,         &command_token,
        &command_local_up,       &command_local_status,
        &command_local_add,      &command_local_power_off,
        &command_local_power_on, &command_local_stop,
        &command_local_down,     NULL};
    static const struct cli_program program = {
        .version = SHOAL_VERSION,
        .agent_binary = "/proc/self/exe",
        .print_build = build_info_print,
        .commands = commands,
        .transport_factory = transport_create,
        .runs_on_node = agent_is_installed,
        .fetch = https_fetch,
        .image_push = image_push,
        .backup_offline = backup_offline,
        .restore_offline = restore_offline,
        .repair_offline = repair_offline,
        .backup_each_object = backup_each_object,
    };
    struct cli_io io;
    if (shim_wanted(argc, argv)) /* Must come first; see runtime/shim.h. */
        return shim_main(argc, argv);
    if (ingress_wanted(argc, argv))
        return ingress_main();
    if (api_proxy_wanted(argc, argv))
        return api_proxy_main();
    if (builder_wanted(argc, argv))
        return builder_main(agent_build);
    cli_io_standard(&io);
    return cli_main(&program, &io, drop_removed_option(argc, argv), argv);
}
