#include "src/agent/restart.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "os/file.h"
#include "os/thread.h"

/* Keeps a fault that the repair does not remove from using a whole CPU, like RestartSec=. */
#define DELAY_S           1
#define COMMAND_BYTES_MAX ((size_t)2 << 20)

static void *execute_again(void *unused)
{
    buf_auto_t command = BUF_INIT;
    if (file_read_optional("/proc/self/cmdline", COMMAND_BYTES_MAX, &command, &ERROR_INIT) < 0 ||
        command.size_bytes == 0)
        return NULL;
    MEM_AUTO char **words = MEM_NEW_ARRAY(char *, command.size_bytes + 1);
    for (size_t at = 0, count = 0; at < command.size_bytes; at += strlen(words[count++]) + 1)
        words[count] = (char *)command.data + at;
    signal(SIGCHLD, SIG_IGN); /* The next run knows no children, and would leave them as zombies. */
    (void)close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC); /* LMDB leaves its file open. */
    execv("/proc/self/exe", words);
    perror("shoal: cannot restart the agent");
    return NULL;
}

/* execve(2) in a new thread terminates all others. Only then do the workers and builders that they
 * have started receive their PR_SET_PDEATHSIG. */
[[noreturn]] void agent_restart_now(void)
{
    pthread_t thread;
    if (thread_start(&thread, 0, execute_again, NULL, &ERROR_INIT) == 0)
        (void)pthread_join(thread, NULL);
    _exit(1);
}

[[noreturn]] void agent_restart(void)
{
    signal(SIGTERM, SIG_DFL); /* The event loop may no longer handle these. */
    signal(SIGINT, SIG_DFL);
    (void)sleep(DELAY_S);
    agent_restart_now();
}
