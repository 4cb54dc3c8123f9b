/* Creates the standard streams of an interactive process and sends their other ends to the agent.
 * Runs inside the container, so that a terminal belongs to the container's devpts. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include <sys/ioctl.h>

#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/common/unix_socket.h"

static int take(const int fds[static 3])
{
    for (int i = 0; i < 3; i++)
        if (dup2(fds[i], i) < 0)
            return -1;
    return 0;
}

static int create_pipes(int channel_fd)
{
    int in[2], out[2], err[2];
    if (pipe2(in, O_CLOEXEC) < 0 || pipe2(out, O_CLOEXEC) < 0 || pipe2(err, O_CLOEXEC) < 0 ||
        unix_socket_pass(channel_fd, (const int[]){in[1], out[0], err[0]}, 3) < 0 ||
        take((const int[]){in[0], out[1], err[1]}) < 0)
        return -1;
    /* The process must not hold the write end of its own stdin. */
    close(in[1]);
    close(out[0]);
    close(err[0]);
    return 0;
}

static int create_terminal(int channel_fd, const struct launch_streams *streams)
{
    const struct winsize size = {.ws_row = streams->rows, .ws_col = streams->columns};
    int locked = 0;
    int master = open("/dev/ptmx", O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (master < 0 || ioctl(master, TIOCSPTLCK, &locked) < 0)
        return -1;
    int slave = ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (slave < 0 || (size.ws_row > 0 && ioctl(master, TIOCSWINSZ, &size) < 0) ||
        unix_socket_pass(channel_fd, &master, 1) < 0 ||
        take((const int[]){slave, slave, slave}) < 0)
        return -1;
    close(master);
    return 0;
}

int setup_streams(int channel_fd, const struct launch_streams *streams,
                  struct step_failure *failure)
{
    int result =
        streams->terminal ? create_terminal(channel_fd, streams) : create_pipes(channel_fd);
    return result == 0
               ? 0
               : step_fail(failure, STEP_STREAMS, errno,
                           streams->terminal ? "cannot create a terminal for the container process"
                                             : "cannot create the standard streams");
}
