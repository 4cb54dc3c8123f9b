/* shoal node shutdown: stops this node's pods and its agent. shoal-pods.service runs it. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/agent.h"
#include "agent/uninstall.h"
#include "base/buf.h"
#include "os/file.h"
#include "src/cmd/cmd_internal.h"
#include "src/cmd/installation.h"

/* Returns a pidfd of the process at the other end of a Unix socket, or -1. */
static int open_peer_process(int socket_fd)
{
    struct ucred peer;
    if (getsockopt(socket_fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) < 0)
        return -1;
    return (int)syscall(SYS_pidfd_open, peer.pid, 0);
}

/* Tells the agent to stop its pods, and waits until it has exited. There is no timeout here,
 * because the agent has its own (core/step/cluster/shutdown.c). */
static int shut_agent_down(const char *run_dir, struct error *error)
{
    int socket_fd = agent_connect(run_dir);
    if (socket_fd < 0)
        return 0;
    struct pollfd process = {.fd = open_peer_process(socket_fd), .events = POLLIN};
    fd_close(socket_fd);
    bool exited = process.fd >= 0 &&
                  syscall(SYS_pidfd_send_signal, process.fd, AGENT_SHUTDOWN_SIGNAL, NULL, 0) == 0 &&
                  TEMP_FAILURE_RETRY(poll(&process, 1, -1)) == 1;
    fd_close(process.fd);
    return exited || errno == ESRCH ? 0 : error_set_errno(error, errno, "cannot stop the agent");
}

static int run_shutdown(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct installation installation;
    if (geteuid() != 0) {
        error_set(&error, ERROR_DENIED, "stopping pods requires root: sudo shoal node shutdown");
        return cli_fail(cli, &error);
    }
    if (installation_read(&installation, &error) < 0)
        return cli_fail(cli, &error);
    buf_auto_t address = BUF_INIT;
    buf_printf(&address, "unix:%s/shoal.sock", installation.run_dir);
    cli_warn_of_lost_majority(cli, buf_text(&address));
    /* The cleanup stops the pods if no agent did. */
    if (shut_agent_down(installation.run_dir, &error) < 0 ||
        agent_clean_host(installation.data_dir, installation.run_dir, installation.cgroup_parent,
                         &error) < 0)
        return cli_fail(cli, &error);
    cli_print(cli, "This node's pods and its agent have stopped.");
    return CLI_OK;
}

static const struct cli_option no_options[] = {{.name = NULL}};

const struct cli_command command_shutdown = {
    .name = "node shutdown",
    .synopsis = "",
    .summary = "Stop this node's pods and its agent",
    .description =
        "Removes each pod from its Services and stops it with its preStop hooks and its grace\n"
        "period. If the agent is not running, containers get SIGTERM and 30 s to exit. The node\n"
        "stays a member of its cluster, and accepts pods again when the agent starts.\n"
        "\n"
        "systemd runs this command when the host shuts down. It finds the agent through the\n"
        "options in " FLAGS ", and does not power off the host.",
    .examples = "shoal node shutdown && poweroff   # on a host without systemd",
    .options = no_options,
    .run = run_shutdown,
};
