/* restic's lock protocol. A process writes its lock and then looks for conflicting ones, so of two
 * that start together, at least one sees the other.
 *
 * Whether a lock is stale is a guess, because clocks and host names can be wrong. A process
 * therefore removes a stale lock before it continues, and a holder confirms that its lock still
 * exists at each point where it matters.
 *
 * On storage that refuses deletions, no lock is ever released. A process then continues beside the
 * stale ones, but deletes nothing, because their holders cannot notice that they were overridden.
 */
#include <errno.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/repository/files.h"
#include "src/node/repository/format/json_scan.h"
#include "src/node/repository/format/rfc3339.h"

/* Both are restic's values. */
#define STALE_MINUTES 30
#define RENEW_MS      (5 * 60 * 1000)
/* The pause is random, because two processes that start together can both give way. */
#define LOCK_RETRY_MS_MAX 900

struct host_name {
    char text[128];
};

static struct host_name host_name(void)
{
    struct host_name name = {""};
    (void)gethostname(name.text, sizeof(name.text) - 1);
    return name;
}

/* Binds an abstract socket (unix(7)), which fails while the holder of `token` has it. Unlike a
 * process ID, that also identifies a lock that a running process failed to remove. */
static int bind_token(const struct id *token)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "shoal-repository-lock-%s",
             id_text(token).text);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0)
        return fd;
    fd_close(fd);
    return -1;
}

/* ---- Other locks */

struct other_lock {
    wall_ms_t time_ms;
    bool is_exclusive, is_abandoned;
    char host[sizeof(struct host_name)];
};

static bool has_exited(struct bytes token_json, struct bytes pid_json)
{
    struct id token;
    uint64_t pid = 0;
    if (json_scan_id(token_json, &token)) {
        int fd = bind_token(&token);
        fd_close(fd);
        return fd >= 0;
    }
    return json_scan_number(pid_json, &pid) && pid > 0 && pid <= INT32_MAX &&
           kill((pid_t)pid, 0) < 0 && errno == ESRCH;
}

/* Leaves `lock` unchanged if the document is malformed. */
static void parse_lock(struct bytes json, struct other_lock *lock)
{
    enum { TIME, EXCLUSIVE, HOST, PID, TOKEN, FIELDS_COUNT };
    static const char *const names[] = {"time", "exclusive",   "hostname",
                                        "pid",  "shoal_token", NULL};
    struct bytes fields[FIELDS_COUNT];
    struct timespec time;
    buf_auto_t host = BUF_INIT;
    if (json_scan_fields(json, names, fields) && json_scan_time(fields[TIME], &time) &&
        json_scan_string(fields[HOST], &host)) {
        lock->time_ms = rfc3339_to_ms(time);
        lock->is_exclusive = !bytes_equal_string(fields[EXCLUSIVE], "false");
        lock->is_abandoned = string_equal(buf_text(&host), host_name().text) &&
                             has_exited(fields[TOKEN], fields[PID]);
        TEXT_COPY(lock->host, buf_text(&host));
    }
}

/* A time far in the future is stale too, so that a wrong clock does not block others for years. */
static bool is_stale(const struct other_lock *lock)
{
    wall_ms_t now_ms = wall_now_ms();
    uint64_t distance_ms = now_ms > lock->time_ms ? now_ms - lock->time_ms : lock->time_ms - now_ms;
    return lock->is_abandoned || distance_ms > STALE_MINUTES * 60 * 1000;
}

/* A refusal is not an error. */
static int remove_lock(struct repository *repository, const struct id *id, bool *ret_is_refused,
                       struct error *error)
{
    struct error failure = ERROR_INIT;
    const int result = stored_remove(repository, STORED_LOCK, id, &failure);
    *ret_is_refused = result < 0 && failure.code == ERROR_DENIED;
    if (result == 0 || *ret_is_refused)
        return 0;
    *error = failure;
    return -1;
}

/* Fails with ERROR_NOT_FOUND if the lock has been released or renewed since it was listed. */
static int check_other(struct repository *repository, const struct stored_file *file,
                       struct error *error)
{
    /* A damaged lock counts as exclusive until its file is old enough. */
    struct other_lock lock = {file->modified_ms, .is_exclusive = true, .host = "an unknown host"};
    buf_auto_t json = BUF_INIT;
    int result = stored_read_document(repository, STORED_LOCK, &file->id, &json, error);
    if (result == 0)
        parse_lock(bytes_of_buf(&json), &lock);
    if (result < 0 && error->code != ERROR_CORRUPT)
        return -1;
    if (is_stale(&lock))
        return repository->lock.overrides_stale
                   ? 0
                   : remove_lock(repository, &file->id, &repository->lock.overrides_stale, error);
    if (!lock.is_exclusive && !repository->lock.is_exclusive)
        return 0;
    return error_set(error, ERROR_CONFLICT,
                     "the repository is locked by a process on %s; if that process has stopped, "
                     "the lock expires within %d minutes",
                     lock.host, STALE_MINUTES);
}

static int check_others(struct repository *repository, struct error *error)
{
    struct stored_files locks;
    bool has_own = false;
    int result = 0;
    if (stored_list(repository, STORED_LOCK, &locks, error) < 0)
        return -1;
    for (size_t i = 0; i < locks.count && result == 0; i++)
        if (id_equal(&locks.items[i].id, &repository->lock.id))
            has_own = true;
        else
            result = check_other(repository, &locks.items[i], error);
    stored_files_fini(&locks);
    if (result == 0 && !has_own)
        return error_set(error, ERROR_UNAVAILABLE, "the storage does not list a file that it has");
    return result;
}

/* ---- This process's lock */

static int write_lock(struct repository *repository, struct error *error)
{
    struct repository_lock *lock = &repository->lock;
    buf_auto_t json = BUF_INIT;
    boot_ms_t now_ms = clock_ms(CLOCK_BOOTTIME);
    buf_printf(&json, "{\"time\":\"%s\",\"exclusive\":%s",
               rfc3339_text(clock_read(CLOCK_REALTIME)).text,
               lock->is_exclusive ? "true" : "false");
    json_append_string(&json, ",\"hostname\":", host_name().text);
    buf_printf(&json, ",\"username\":\"shoal\",\"pid\":%d,\"shoal_token\":\"%s\"}", (int)getpid(),
               id_text(&lock->token).text);
    int result = stored_write_document(repository, STORED_LOCK, &json, &lock->id, error);
    if (result == 0)
        lock->written_ms = now_ms;
    return result;
}

static int try_lock(struct repository *repository, bool is_exclusive, struct error *error)
{
    struct repository_lock *lock = &repository->lock;
    *lock = (struct repository_lock){.is_exclusive = is_exclusive};
    randombytes_buf(&lock->token, sizeof(lock->token));
    lock->socket_fd = bind_token(&lock->token);
    if (lock->socket_fd < 0)
        return error_set_errno(error, errno, "cannot create a socket for the repository's lock");
    if (write_lock(repository, error) < 0) {
        fd_close(lock->socket_fd);
        return error_prefix(error, "cannot lock the repository");
    }
    lock->is_held = true;
    int result = check_others(repository, error);
    if (result < 0 && error->code == ERROR_NOT_FOUND)
        result = check_others(repository, error);
    if (result == 0)
        return 0;
    repository_unlock(repository);
    return error->code == ERROR_NOT_FOUND
               ? error_set(error, ERROR_CONFLICT, "other processes are using the repository")
               : -1;
}

int repository_lock(struct repository *repository, bool is_exclusive, struct error *error)
{
    const boot_ms_t until_boot_ms = clock_ms(CLOCK_BOOTTIME) + repository->lock_wait_ms;
    while (try_lock(repository, is_exclusive, error) < 0) {
        if (error->code != ERROR_CONFLICT || clock_ms(CLOCK_BOOTTIME) >= until_boot_ms)
            return -1;
        *error = ERROR_INIT;
        usleep(1000 * (LOCK_RETRY_MS_MAX - randombytes_uniform(LOCK_RETRY_MS_MAX / 2)));
    }
    return 0;
}

void repository_unlock(struct repository *repository)
{
    struct error ignored = ERROR_INIT;
    if (!repository->lock.is_held)
        return;
    (void)stored_remove(repository, STORED_LOCK, &repository->lock.id, &ignored);
    fd_close(repository->lock.socket_fd);
    repository->lock.is_held = false;
}

static int confirm(struct repository *repository, const struct id *id, struct error *error)
{
    buf_auto_t contents = BUF_INIT;
    int result = stored_read(repository, STORED_LOCK, id, &contents, error);
    if (result < 0 && is_damage(error))
        return error_set(error, ERROR_CONFLICT,
                         "another process removed the repository's lock; check the clocks");
    return result;
}

int repository_confirm_lock(struct repository *repository, struct error *error)
{
    return confirm(repository, &repository->lock.id, error);
}

int repository_keep_alive(struct repository *repository, struct error *error)
{
    const struct repository_lock old = repository->lock;
    if (storage_check_cancelled(repository->storage, error) < 0)
        return -1;
    if (repository->revoked != NULL && atomic_load(repository->revoked))
        return error_set(error, ERROR_CONFLICT,
                         "the files became unavailable while they were read");
    if (!old.is_held || clock_ms(CLOCK_BOOTTIME) - old.written_ms < RENEW_MS)
        return 0;
    /* The old lock must outlast the writing of the new one, or there was a gap. */
    if (write_lock(repository, error) == 0 && confirm(repository, &old.id, error) == 0 &&
        remove_lock(repository, &old.id, &(bool){false}, error) == 0)
        return 0;
    /* Callers continue after some errors, but must not after this one. */
    error->code =
        is_damage(error) || error->code == ERROR_NO_SPACE ? ERROR_UNAVAILABLE : error->code;
    return error_prefix(error, "cannot renew the repository's lock");
}
