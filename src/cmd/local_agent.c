/* Checks whether an agent is installed or listening on this host. */
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/text.h"
#include "os/file.h"
#include "src/cmd/cmd_internal.h"

bool agent_is_installed(void)
{
    return access(&CLI_SERVER_DEFAULT[strlen("unix:")], W_OK) == 0 ||
           access(AGENT_DATA_DIR_DEFAULT, W_OK) == 0;
}

int agent_connect(const char *run_dir)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    TEXT_FORMAT(address.sun_path, "%s/shoal.sock", run_dir);
    if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0)
        return fd;
    fd_close(fd);
    return -1;
}

bool agent_is_listening(const char *run_dir)
{
    int fd = agent_connect(run_dir);
    fd_close(fd);
    return fd >= 0;
}
