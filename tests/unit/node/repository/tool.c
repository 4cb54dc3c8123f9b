/* A command line for the repository library, with which tests/release/repository compares it with
 * restic. It reads restic's environment variables, and these: S3_CA_FILE and S3_TIMEOUT_MS.
 *
 *   repository_tool (DIRECTORY | ENDPOINT BUCKET) PATH COMMAND [ARGUMENT]...
 *   repository_tool digest DIRECTORY */
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/address_scope.h"
#include "base/array.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "dirtree/stream.h"
#include "os/clock.h"
#include "os/file.h"
#include "repository/repository.h"

static struct error error;

static int open_path(const char *path)
{
    return open(path, O_RDONLY | O_CLOEXEC);
}

/* Arguments: the source, which is stored as "data". */
static int backup(struct repository *repository, char **arguments)
{
    struct repository_backup_result result;
    const struct repository_source source = {.name = "data", .fd = open_path(arguments[0])};
    const struct repository_backup_options options = {
        .sources = &source,
        .sources_count = 1,
        .time_ms = wall_now_ms(),
        .host = "test",
        .tags = (const char *const[]){"made-by=shoal", NULL}};
    if (repository_backup(repository, &options, &result, &error) < 0)
        return -1;
    return printf("%s %" PRIu64 " %" PRIu64 "\n", result.id, result.read_bytes, result.added_bytes);
}

/* Arguments: the snapshot, the path in it, and the directory to create. */
static int restore(struct repository *repository, char **arguments)
{
    char links[] = "links-XXXXXX";
    if (mkdir(arguments[2], 0700) < 0 || mkdtemp(links) == NULL)
        return error_set(&error, ERROR_IO, "cannot create %s", arguments[2]);
    const struct repository_restore_options options = {
        arguments[0], arguments[1], open_path(arguments[2]), open_path(links), 0};
    int result = repository_restore(repository, &options, &error);
    (void)dirtree_remove(AT_FDCWD, links);
    return result;
}

static int print_piece(void *context, struct bytes piece, struct error *ignored)
{
    return fd_write_all(1, piece.data, piece.size_bytes);
}

/* Arguments: the snapshot and the path in it. */
static int dump(struct repository *repository, char **arguments)
{
    return repository_stream_file(repository, arguments[0], arguments[1], print_piece, NULL,
                                  &error);
}

static int list(struct repository *repository, char **arguments)
{
    struct repository_snapshots snapshots;
    if (repository_list(repository, &snapshots, &error) < 0)
        return -1;
    for (size_t i = 0; i < snapshots.count; i++)
        printf("%s\n", snapshots.items[i].id);
    repository_snapshots_fini(&snapshots);
    return 0;
}

static int check(struct repository *repository, char **arguments)
{
    struct repository_check_result result;
    return repository_check(repository, true, &result, &error);
}

/* Arguments: the snapshot. */
static int forget(struct repository *repository, char **arguments)
{
    return repository_forget(repository, (const char *const[]){arguments[0]}, 1, &error);
}

static int prune(struct repository *repository, char **arguments)
{
    uint64_t freed_bytes = 0;
    return repository_prune(repository, &freed_bytes, &error) < 0
               ? -1
               : printf("%" PRIu64 "\n", freed_bytes);
}

static const struct {
    const char *name;
    int (*run)(struct repository *repository, char **arguments);
} commands[] = {{"backup", backup}, {"restore", restore}, {"dump", dump},  {"list", list},
                {"check", check},   {"forget", forget},   {"prune", prune}};

static int list_directories(struct storage *storage, const char *path)
{
    struct storage_names names;
    if (storage_list_directories(storage, path, &names, &error) < 0)
        return -1;
    for (size_t i = 0; i < names.count; i++)
        printf("%s\n", names.items[i]);
    storage_names_fini(&names);
    return 0;
}

/* Arguments: the path, the command, and its arguments. */
static int run(struct storage *storage, char **arguments)
{
    struct repository *repository = NULL;
    const struct repository_options options = {.path = arguments[0],
                                               .password = getenv("RESTIC_PASSWORD"),
                                               .may_create = string_equal(arguments[1], "backup")};
    if (string_equal(arguments[1], "directories"))
        return list_directories(storage, arguments[0]);
    if (repository_open(storage, &options, &repository, &error) < 0)
        return -1;
    int result = error_set(&error, ERROR_INVALID, "unknown command");
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++)
        if (string_equal(arguments[1], commands[i].name))
            result = commands[i].run(repository, arguments + 2);
    repository_close(repository);
    return result;
}

static int open_storage(char **arguments, struct storage **ret_storage)
{
    struct buf ca = BUF_INIT;
    const char *ca_file = getenv("S3_CA_FILE"), *timeout_ms = getenv("S3_TIMEOUT_MS");
    if (ca_file != NULL && file_read(AT_FDCWD, ca_file, 0, 1 << 20, &ca, &error) < 0)
        return -1;
    const struct storage_options options = {
        .directory = arguments[0][0] == '/' ? arguments[0] : NULL,
        .s3 = {.endpoint = arguments[0],
               .bucket = arguments[1],
               .access_key_id = getenv("AWS_ACCESS_KEY_ID"),
               .secret_access_key = getenv("AWS_SECRET_ACCESS_KEY"),
               .ca_pem = ca_file != NULL ? buf_text(&ca) : NULL,
               .scopes = ADDRESS_SCOPES_ALL,
               .idle_timeout_ms = timeout_ms != NULL ? (uint32_t)atoi(timeout_ms) : 0}};
    int result = storage_open(&options, ret_storage, &error);
    buf_fini(&ca);
    return result;
}

int main(int count, char **arguments)
{
    struct storage *storage = NULL;
    uint64_t digest = 0;
    int result = error_set(&error, ERROR_INVALID, "too few arguments");
    signal(SIGPIPE, SIG_IGN);
    if (count == 3 && string_equal(arguments[1], "digest")) {
        result = dirtree_digest(open_path(arguments[2]), NULL, &digest, &error);
        printf("%" PRIx64 "\n", digest);
    } else if (count >= 4 && (result = open_storage(arguments + 1, &storage)) == 0) {
        result = run(storage, arguments + (arguments[1][0] == '/' ? 2 : 3));
    }
    storage_close(storage);
    if (result < 0)
        fprintf(stderr, "%s: %s\n", error_code_name(error.code), error.message);
    return result < 0;
}
