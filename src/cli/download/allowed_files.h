/* A local directory that receives files from a pod. Every download asks it whether a file may come,
 * so that there is one policy (docs/reference/downloads.md). A file that may not is *omitted*: it
 * is listed, and fails nothing. The path that the user has named is never omitted, so it is not
 * checked here.
 *
 * Paths are relative to the directory, and must pass destination_path_is_plain(). No function
 * follows a link when it writes. All of them block, and may be used by one thread at a time. */
#ifndef SHOAL_CLI_DOWNLOAD_ALLOWED_FILES_H
#define SHOAL_CLI_DOWNLOAD_ALLOWED_FILES_H

#include <jansson.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/error.h"
#include "src/cli/download/records.h"

struct destination;

struct destination_options {
    local_records_environment *environment;
    const char *kubeconfig; /* The value of --kubeconfig, or NULL. */
    /* The user has asked for this tree with `shoal cp`. Otherwise the files are a run's results. */
    bool is_copy;
    bool is_new; /* The copy has just created the directory, or nothing uses it. */
};

/* Opens an existing directory. The strings of `options` must outlive the result. */
struct destination *destination_open(const char *directory,
                                     const struct destination_options *options,
                                     struct error *error);
void destination_free(struct destination *destination);    /* Accepts NULL. */
int destination_fd(const struct destination *destination); /* The descriptor is borrowed. */
/* Returns the absolute path, without links and with a final "/". */
const char *destination_root(const struct destination *destination);

/* Makes the settings in the directories of a sent file count, however deep they are. It has no
 * effect after the first decision. */
void destination_note_sent(struct destination *destination, const char *path);

/* Returns true for a relative path without empty components, "." and "..". */
bool destination_path_is_plain(const char *path);

/* ---- The policy. Each function notes an omission if it returns false. */

/* Decides from the path, and from the file that is there now. */
bool destination_admits(struct destination *destination, const char *path);
/* Call this in addition, once the contents of a regular file are in `fd`. */
bool destination_admits_contents(struct destination *destination, const char *path, int fd);
/* Call this in addition for a link, after all regular files are in place. `links` maps the paths of
 * this and the other arriving links to their targets. The keys of `known` are the paths of the
 * local files that the pod has seen. A link may lead only to those, or into a new directory. */
bool destination_admits_link(struct destination *destination, const char *path, const json_t *links,
                             const json_t *known);
/* Notes that a file has arrived without the executable bits that it had in the pod. */
void destination_note_not_executable(struct destination *destination, const char *path);

/* Returns true if a file has been omitted. A missing executable bit does not count. */
bool destination_has_omitted(const struct destination *destination);
/* Prints a line for each reason, and returns true if there was one. */
bool destination_print_omissions(const struct destination *destination, FILE *out);

/* ---- Writing. These return -1 and set errno on failure. */

/* Opens the directory `path`, which may be "", and creates what is missing of it. */
int destination_open_directory(struct destination *destination, const char *path);
/* Returns true if this download has created the directory or one above it. */
bool destination_has_created(const struct destination *destination, const char *path);

#endif
