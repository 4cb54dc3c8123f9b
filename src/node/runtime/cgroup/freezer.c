#include "src/node/runtime/cgroup/freezer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <sys/syscall.h>

#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/cgroup/kill.h"

#define FILE_PATH_BYTES (GROUPS_PATH_BYTES + 32)

static const char *file_of(const char *path, const char *name, char file[static FILE_PATH_BYTES])
{
    snprintf(file, FILE_PATH_BYTES, "%s/%s", path, name);
    return file;
}

int freezer_set(const char *path, bool frozen)
{
    char file[FILE_PATH_BYTES];
    if (file_write_setting(file_of(path, "cgroup.freeze", file), frozen ? "1" : "0") == 0)
        return 0;
    return errno != ENOENT ? -1
                           : file_write_setting(file_of(path, "freezer.state", file),
                                                frozen ? "FROZEN" : "THAWED");
}

/* Returns true if the thread waits for a child that it created with vfork(2). */
static bool is_in_vfork(long thread)
{
    char path[64], text[32];
    TEXT_FORMAT(path, "/proc/%ld/syscall", thread);
    long number = file_read_string(AT_FDCWD, path, text, sizeof(text)) > 0 ? atol(text) : -1;
#ifdef SYS_vfork
    if (number == SYS_vfork)
        return true;
#endif
    return number == SYS_clone || number == SYS_clone3;
}

/* The freezer wakes every thread, so one that sleeps interruptibly afterward is frozen. */
static bool is_thread_busy(long thread)
{
    char path[64], text[256];
    TEXT_FORMAT(path, "/proc/%ld/stat", thread);
    const char *name_end =
        file_read_string(AT_FDCWD, path, text, sizeof(text)) > 0 ? strrchr(text, ')') : NULL;
    return name_end != NULL && (string_has_prefix(name_end, ") R") ||
                                (string_has_prefix(name_end, ") D") && !is_in_vfork(thread)));
}

struct thread_search {
    const char *pod_path;
    bool is_busy;
};

static void search_container(void *user, const char *name)
{
    struct thread_search *search = user;
    char file[FILE_PATH_BYTES + 256], line[32];
    TEXT_FORMAT(file, "%s/%s/cgroup.threads", search->pod_path, name);
    FILE *threads = fopen(file, "re");
    if (threads == NULL)
        return;
    while (!search->is_busy && fgets(line, sizeof(line), threads) != NULL)
        search->is_busy = is_thread_busy(atol(line));
    fclose(threads);
}

bool freezer_is_frozen(const char *path)
{
    char file[FILE_PATH_BYTES], text[256];
    if (file_read_string(AT_FDCWD, file_of(path, "freezer.state", file), text, sizeof(text)) > 0)
        return string_equal(text, "FROZEN\n");
    if (file_read_string(AT_FDCWD, file_of(path, "cgroup.events", file), text, sizeof(text)) <= 0 ||
        strstr(text, "frozen 1") == NULL)
        return false;
    /* The kernel reports a cgroup as frozen as soon as its children are, whatever its own threads
     * do. A container's cgroup has both threads and children (those of its execs). */
    struct thread_search search = {.pod_path = path};
    groups_each_child(path, search_container, &search);
    return !search.is_busy;
}
