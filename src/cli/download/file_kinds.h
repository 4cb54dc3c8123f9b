/* Recognizes the files that Shoal and Git obey, by their names and by their contents. */
#ifndef SHOAL_CLI_DOWNLOAD_FILE_KINDS_H
#define SHOAL_CLI_DOWNLOAD_FILE_KINDS_H

#include <jansson.h>

/* Starts the name of a file that is being received. */
#define FILE_PARTIAL_PREFIX    ".shoal-partial-"
#define FILE_COMPOSE_BYTES_MAX ((size_t)1 << 20) /* `shoal up` rejects a larger file. */

enum file_kind {
    FILE_KIND_DATA,
    FILE_KIND_REPOSITORY,      /* ".git" */
    FILE_KIND_GIT_SETTINGS,    /* Such as ".gitignore" */
    FILE_KIND_BARE_REPOSITORY, /* The "HEAD" that turns its directory into a repository */
    FILE_KIND_COMPOSE,
    FILE_KIND_MANIFEST,   /* `shoal apply -f DIRECTORY` takes it without being told its name */
    FILE_KIND_DOCKERFILE, /* Also its ignore file */
    FILE_KIND_VARIABLES,  /* Such as ".env" */
    FILE_KIND_RESERVED,   /* A name that Shoal or the image format uses */
};

/* Returns a new copy of a path in which all the spellings that some file system treats as the same
 * ASCII name are equal. */
char *file_path_fold(const char *path);

/* These take one path component, and judge it both as it is and folded. */
enum file_kind file_kind_of_name(const char *name);
/* Reads the start of a regular file, without changing the offset of `fd`. */
enum file_kind file_kind_of_contents(const char *name, int fd);
/* Returns true if a file with this name may be a Compose file. */
bool file_name_is_yaml(const char *name);
/* Returns true if it may be a Compose file or a manifest. */
bool file_name_is_document(const char *name);

/* Returns a new array with those documents of a text that are Compose files. */
json_t *file_compose_models(const char *text);

#endif
