#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/agent.h"
#include "cmd_internal.h"

bool agent_is_installed(void)
{
    return access(CLI_SERVER_DEFAULT + strlen("unix:"), W_OK) == 0 ||
           access(AGENT_DATA_DIR_DEFAULT, W_OK) == 0;
}

bool agent_is_listening(const char *run_dir)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s/shoal.sock", run_dir);
    bool listens = fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0;
    if (fd >= 0)
        (void)close(fd);
    return listens;
}
