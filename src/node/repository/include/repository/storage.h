/* The place that holds repositories: a directory, or a prefix in an S3 bucket.
 *
 * All calls block, so make them on a job thread. Use a storage and the repositories in it only on
 * the thread that opened it, because an S3 storage has a worker that dies with that thread.
 *
 * Calls that reach the storage, including those of repository.h, can fail with:
 *   ERROR_UNAVAILABLE  The server is unreachable or keeps failing, or the call was canceled.
 *   ERROR_TIMEOUT      The server is too slow.
 *   ERROR_DENIED       The credentials, the certificate or the server's address is not accepted,
 *                      or the storage refuses a deletion.
 *   ERROR_INVALID      The bucket does not exist, or the server rejects the request.
 *   ERROR_NO_SPACE     The disk or the bucket is full.
 *   ERROR_CORRUPT      The stored data or the server's response is damaged.
 *   ERROR_IO           A system call failed. */
#ifndef SHOAL_REPOSITORY_STORAGE_H
#define SHOAL_REPOSITORY_STORAGE_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"
#include "os/space.h"

struct storage_s3_options {
    const char *endpoint; /* "https://host[:port]" or "http://host[:port]". */
    const char *bucket;   /* Must exist. */
    const char *prefix;   /* Such as "backups/production". May be NULL. */
    const char *region;   /* NULL selects "us-east-1". */
    const char *access_key_id, *secret_access_key;
    const char *session_token; /* May be NULL. */
    const char *ca_pem;        /* Trusted instead of the host's roots. May be NULL. */
    unsigned int scopes;       /* The address scopes to allow (base/address_scope.h). */
    uint32_t idle_timeout_ms;  /* For one attempt of a request. 0 selects 30 s. */
};

struct storage_options {
    const char *directory; /* An existing directory, or NULL to use `s3`. */
    /* Do not add data to `directory` while less than this much of its disk is free. */
    enum space_level free_level;
    struct storage_s3_options s3;
    /* Makes the current call fail soon, and all later calls. Must outlive the storage. May be
     * NULL. */
    const atomic_bool *cancelled;
};

struct storage;

/* Copies the options, and does not contact the server yet. Fails with ERROR_INVALID if an option is
 * malformed or the directory does not exist. */
int storage_open(const struct storage_options *options, struct storage **ret_storage,
                 struct error *error);
void storage_close(struct storage *storage); /* Accepts NULL. Close its repositories first. */

struct storage_entry {
    const char *name; /* Relative to the listed directory. */
    bool is_directory;
    uint64_t size_bytes;
    wall_ms_t modified_ms;
    struct bytes xml; /* The entry's element, only from s3_parse_listing(). */
};

struct storage_listing {
    const char *path;
    bool is_nested; /* List the files of the subdirectories, as "subdirectory/file". */
    int (*visit)(void *context, const struct storage_entry *entry, struct error *error);
    void *context;
};

#define STORAGE_NAMES_MAX 100000

struct storage_names {
    char **items; /* Sorted. */
    size_t count;
};

/* Lists the directories directly below `path`, such as the repositories of all volumes. The list is
 * empty if `path` does not exist. The names are not authenticated, but each is a valid component of
 * a path. Fails with ERROR_LIMIT if there are more than STORAGE_NAMES_MAX.
 *
 * A path is "" or components separated by "/", at most 640 bytes in all. A component consists of
 * letters, digits, ".", "_" and "-", and is neither "." nor "..". */
int storage_list_directories(struct storage *storage, const char *path,
                             struct storage_names *ret_names, struct error *error);
void storage_names_fini(struct storage_names *names);

#endif
