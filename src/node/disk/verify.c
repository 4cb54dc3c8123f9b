/* Verifies a state file before it is opened. LMDB trusts its memory-mapped pages, so a truncated
 * file causes SIGBUS, and a garbage page may cause SIGSEGV or an assertion failure. A child process
 * therefore reads everything first, and a crash becomes an error. It also checks each value's
 * checksum, the key order and the free list. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "disk_internal.h"
#include "os/file.h"

/* A pseudo table number for LMDB's free list, which is database 0 and has no checksums. */
#define FREE_LIST        DISK_TABLES_COUNT
#define META_PAGES_COUNT 2
#define EXIT_PAGES       3 /* The child's exit code for a failed LMDB assertion. */

struct walk {
    const char *path;
    bool is_format_only;
    size_t last_page;
    MDB_txn *txn;
    struct error *error;
};

/* Checks a free list record, which is a count followed by page numbers. A page number that is out
 * of range would make the next write corrupt the file. */
static bool is_free_list_sane(const struct walk *walk, MDB_val record)
{
    const uint8_t *data = record.mv_data;
    size_t words_count = record.mv_size / sizeof(size_t);
    size_t pages_count = 0;
    if (words_count == 0)
        return false;
    memcpy(&pages_count, data, sizeof(pages_count));
    if (pages_count > words_count - 1)
        return false;
    for (size_t i = 1; i <= pages_count; i++) {
        size_t page = 0;
        memcpy(&page, data + i * sizeof(page), sizeof(page));
        if (page < META_PAGES_COUNT || page > walk->last_page)
            return false;
    }
    return true;
}

static bool is_sane(const struct walk *walk, enum disk_table table, MDB_val key, MDB_val record)
{
    struct bytes value;
    return table == FREE_LIST ? is_free_list_sane(walk, record)
                              : record_read(table, key, record, &value);
}

/* Checks each record of a table or of the free list. */
static int walk_table(const struct walk *walk, MDB_dbi dbi, enum disk_table table)
{
    MDB_cursor *cursor = NULL;
    MDB_stat stat;
    int status = mdb_stat(walk->txn, dbi, &stat);
    if (status == 0)
        status = mdb_cursor_open(walk->txn, dbi, &cursor);
    if (status != 0)
        return lmdb_error(walk->path, status, "verifying", walk->error);
    size_t entries = 0;
    MDB_val key;
    MDB_val record;
    MDB_val last = {0, NULL};
    while ((status = mdb_cursor_get(cursor, &key, &record, entries == 0 ? MDB_FIRST : MDB_NEXT)) ==
           0) {
        if (!is_sane(walk, table, key, record))
            return record_corrupt(walk->path, "a record failed verification", walk->error);
        /* More entries than expected means that the pages form a cycle. */
        if ((last.mv_data != NULL && mdb_cmp(walk->txn, dbi, &last, &key) >= 0) ||
            ++entries > stat.ms_entries)
            return record_corrupt(walk->path, "its records are out of order", walk->error);
        last = key;
    }
    mdb_cursor_close(cursor);
    if (status != MDB_NOTFOUND || entries != stat.ms_entries)
        return record_corrupt(walk->path, "records are missing", walk->error);
    return 0;
}

static int walk_tables(const struct walk *walk)
{
    MDB_dbi dbi = 0;
    MDB_val key = lmdb_key(FORMAT_KEY, sizeof(FORMAT_KEY) - 1);
    MDB_val record;
    int status = mdb_dbi_open(walk->txn, NULL, 0, &dbi);
    if (status == 0)
        status = mdb_get(walk->txn, dbi, &key, &record);
    if (status != 0)
        return record_corrupt(walk->path, "it has no format record", walk->error);
    if (format_check(walk->path, record, walk->error) != 0)
        return -1;
    if (walk->is_format_only)
        return 0;
    if (walk_table(walk, 0, FREE_LIST) != 0)
        return -1;
    for (int table = 0; table < DISK_TABLES_COUNT; table++) {
        status = mdb_dbi_open(walk->txn, disk_table_name((enum disk_table)table), 0, &dbi);
        if (status != 0)
            return record_corrupt(walk->path, "a table is missing", walk->error);
        if (walk_table(walk, dbi, (enum disk_table)table) != 0)
            return -1;
    }
    return 0;
}

/* Handles an LMDB assertion. The default handler would print to stderr. */
static void on_lmdb_assert(MDB_env *env, const char *what)
{
    (void)env;
    (void)what;
    _exit(EXIT_PAGES);
}

static int walk_file(const char *state_path, bool is_format_only, struct error *error)
{
    struct walk walk = {.path = state_path, .is_format_only = is_format_only, .error = error};
    struct stat info;
    if (stat(state_path, &info) != 0)
        return error_set_errno(error, errno, "cannot read %s", state_path);
    /* LMDB treats an empty file as new, but here it means that the contents were lost. */
    if (info.st_size == 0)
        return record_corrupt(state_path, "it is empty", error);
    MDB_env *env = NULL;
    int status = mdb_env_create(&env);
    if (status == 0)
        status = mdb_env_set_maxdbs(env, DISK_TABLES_COUNT + 1);
    if (status == 0)
        status = mdb_env_set_assert(env, on_lmdb_assert);
    if (status == 0)
        status = mdb_env_open(env, state_path, MDB_RDONLY | MDB_NOLOCK | MDB_NOSUBDIR, 0600);
    if (status == 0)
        status = mdb_txn_begin(env, NULL, MDB_RDONLY, &walk.txn);
    MDB_envinfo env_info;
    if (status == 0)
        status = mdb_env_info(env, &env_info);
    if (status != 0)
        return lmdb_error(state_path, status, "opening", error);
    walk.last_page = env_info.me_last_pgno;
    return walk_tables(&walk);
}

/* Runs the verification and exits, without any cleanup. */
static _Noreturn void child(const char *state_path, bool is_format_only, int report_fd)
{
    static const int fatal[] = {SIGBUS, SIGSEGV, SIGABRT, SIGFPE, SIGILL};
    for (size_t i = 0; i < sizeof(fatal) / sizeof(fatal[0]); i++)
        (void)signal(fatal[i], SIG_DFL);
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    struct error error = ERROR_INIT;
    (void)walk_file(state_path, is_format_only, &error);
    ssize_t written = write(report_fd, &error, sizeof(error));
    _exit(written == (ssize_t)sizeof(error) ? 0 : 1);
}

static int verify_in_child(const char *state_path, bool is_format_only, struct error *error)
{
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) != 0)
        return error_set_errno(error, errno, "cannot verify %s", state_path);
    pid_t pid = fork();
    if (pid < 0) {
        (void)error_set_errno(error, errno, "cannot verify %s", state_path);
        (void)close(fds[0]);
        (void)close(fds[1]);
        return -1;
    }
    if (pid == 0)
        child(state_path, is_format_only, fds[1]);
    (void)close(fds[1]);
    struct error report = ERROR_INIT;
    bool reported = (size_t)fd_read_full(fds[0], &report, sizeof(report)) == sizeof(report);
    (void)close(fds[0]);
    int status = 0;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    if (!reported) {
        char what[96] = "its pages are inconsistent";
        if (WIFSIGNALED(status))
            (void)snprintf(what, sizeof(what), "reading it crashed with signal %d, %s",
                           WTERMSIG(status), sigdescr_np(WTERMSIG(status)));
        else if (WEXITSTATUS(status) != EXIT_PAGES)
            return error_set(error, ERROR_INTERNAL, "cannot verify %s", state_path);
        return record_corrupt(state_path, what, error);
    }
    if (report.code == ERROR_NONE)
        return 0;
    *error = report;
    return -1;
}

int state_verify(const char *state_path, struct error *error)
{
    return verify_in_child(state_path, false, error);
}

int disk_check_format(const char *directory, struct error *error)
{
    char path[PATH_BYTES_MAX];
    struct error found = ERROR_INIT;
    (void)snprintf(path, sizeof(path), "%s/%s", directory, STATE_FILE);
    /* Without the lock, a file that is being written can seem damaged. */
    if (verify_in_child(path, true, &found) == 0 || found.code != ERROR_UNSUPPORTED)
        return 0;
    *error = found;
    return -1;
}
