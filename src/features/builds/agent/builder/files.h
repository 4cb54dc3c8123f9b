/* How steps read and write files, grouped by source file. No path, symbolic link or archive can
 * lead out of the directory that a function is given. */
#ifndef SHOAL_BUILDS_AGENT_BUILDER_FILES_H
#define SHOAL_BUILDS_AGENT_BUILDER_FILES_H

#include "src/features/builds/agent/builder/build_internal.h"

/* ---- paths.c */

/* Joins a directory and a name, which may be empty. Fails with ERROR_LIMIT. */
int path_format(char ret_path[static PATH_MAX], const char *directory, const char *name,
                struct error *error);
const char *path_base(const char *path); /* Returns the last component. */
/* Resolves all symbolic links as if `root_fd` were the root. The path need not exist. The result
 * has the form "/a/b", and is "" for the root. */
int path_resolve(int root_fd, const char *path, char ret_path[static PATH_MAX],
                 struct error *error);
/* Returns the S_IFMT bits of the file, following links, or 0 if it does not exist. */
mode_t path_type(int root_fd, const char *path);
/* Opens the directory that contains `path`, like root_open(). */
int path_open_parent(int root_fd, const char *path, bool no_links);
/* Creates a directory and its missing parents with mode 0755. `owner` is NULL for root. */
int path_create_directories(int root_fd, const char *path, const struct image_user *owner,
                            struct error *error);

/* ---- copy_files_and_metadata.c */

struct copy_options {
    int root_fd;                    /* The directory that target paths are relative to. */
    const struct image_user *owner; /* NULL keeps the source's owners. */
    const char *mode;               /* See dockerfile_chmod(). NULL keeps the source's modes. */
    /* For an unpacked archive, the set of its implied directories; otherwise NULL. The entries of
     * an archive replace files of any type. */
    const json_t *implied;
};

/* Copies a file to the path `target`, or the contents of a directory into the directory `target`.
 * The directory that receives the files must exist. */
int copy_files(const struct source *source, const char *path, const char *target,
               const struct copy_options *options, struct error *error);

/* ---- copy_sources.c: the sources of one COPY or ADD step. */

struct inputs {
    struct build *build;
    const struct step *step;
    struct source origin;
    struct source scratch; /* Holds heredocs and downloads. */
};

/* One file or directory that a step copies. */
struct input_match {
    const struct source *source;
    const char *path;
    const char *name; /* The name of a file in a target directory. */
    bool may_unpack;
};
typedef int input_visit(void *context, const struct input_match *match, struct error *error);

/* A path of COPY or ADD, split for --parents. The step copies what matches `start`, which is the
 * directory before "/./", or else the root. Without --parents, it is the whole pattern. */
struct input_parts {
    char *start;
    char *include; /* Selects the files below `start`; NULL selects all. */
};
void input_parts_init(struct input_parts *parts, const struct step *step, const char *pattern);
void input_parts_fini(struct input_parts *parts);

/* Opens a stage or image, or the build context if `origin` is NULL. Only one can be open at a
 * time. */
int source_open(const struct build *build, const struct tree *origin, struct source *ret_source,
                struct error *error);
void source_close(const struct build *build, const struct source *source);
/* Creates the empty directory `name` in the work directory, and returns a descriptor or -1. */
int scratch_open(const struct build *build, const char *name, struct error *error);
void scratch_remove(const struct build *build, const char *name, int fd);

/* Call inputs_close() even after a failure. */
int inputs_open(struct build *build, const struct step *step, struct inputs *inputs,
                struct error *error);
void inputs_close(struct inputs *inputs);
/* Writes the heredocs and downloads the URLs, which inputs_each() requires. */
int inputs_fetch(const struct inputs *inputs, struct error *error);
/* Visits what the sources match, in order. Only a wildcard may match nothing. */
int inputs_each(const struct inputs *inputs, input_visit *visit, void *context,
                struct error *error);
/* Fails if a source is missing from the build context. */
int inputs_check(const struct build *build, const struct step *step, struct error *error);

/* ---- add_url.c */

/* Writes the body of an HTTP or HTTPS URL to `fd`. `checksum` may be NULL. */
int download(struct build *build, const char *url, const char *checksum, int fd,
             struct error *error);

/* ---- copy_destination_and_owner.c */

/* Runs a COPY, ADD or WORKDIR step in `root_fd`, where the layers of `tree` are mounted. */
int copy_step(const struct inputs *inputs, const struct tree *tree, int root_fd,
              struct error *error);

/* ---- mount_stubs.c: mount points that the runtime creates for a RUN step. */

/* Lists the mount points and their parents that the layers lack. */
int stubs_find(const struct build *build, const struct step *step, const struct tree *tree,
               struct image_strings *stubs, struct error *error);
/* Removes those that are empty from the step's layer. */
void stubs_remove(const struct image_strings *stubs, const char *upper);

/* ---- cache_key.c */

int step_key(const struct stage *stage, const struct inputs *inputs,
             char key[static IMAGE_DIGEST_BYTES_MAX], struct error *error);

#endif
