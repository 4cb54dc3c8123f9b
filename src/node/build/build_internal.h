/* Types and functions shared within the builder, grouped by file. A build first plans every
 * instruction, then runs the steps and writes an archive (image/archive.h). */
#ifndef SHOAL_BUILD_INTERNAL_H
#define SHOAL_BUILD_INTERNAL_H

#include <jansson.h>
#include <limits.h>
#include <stdint.h>
#include <sys/stat.h>

#include "build/build.h"
#include "dockerfile/dockerfile.h"
#include "dockerfile/ignore.h"
#include "image/archive.h"
#include "image/digest.h"
#include "image/image.h"
#include "image/pack.h"
#include "image/store.h"

#define DIRECTORIES_DEPTH_MAX 256 /* Maximum directory depth in a layer. */

/* ---- source.c: a directory that COPY reads from. Paths cannot escape it. */

struct source {
    int fd;
    const struct dockerfile_ignore *ignore; /* NULL if nothing is ignored. */
    bool has_owners; /* Preserve file owners. True for images, false for host files. */
};

struct source_entry {
    /* Relative to the directory being walked; "" when the walk is of a single file. */
    const char *path;
    int fd; /* O_PATH descriptor of the entry. For a symbolic link, it refers to the link itself. */
    struct stat status;
    bool leaving; /* True on a directory's second visit, which follows its contents. */
    unsigned int depth;
};

typedef int source_visit(void *context, const struct source_entry *entry, struct error *error);

/* Appends the sorted paths that match `pattern`. No match is not an error. */
int source_find(const struct source *source, const char *pattern, struct image_strings *paths,
                struct error *error);
/* Visits a file, or a directory's contents in name order. */
int source_walk(const struct source *source, const char *path, source_visit *visit, void *context,
                struct error *error);
/* Adds names, modes and contents to the digest. */
int source_hash(const struct source *source, const char *path, struct digest *digest,
                struct error *error);

/* ---- base_image.c: a base image in the agent's store. */

struct base {
    char *name;
    struct image *image;
    json_t *config, *manifest;
};

/* ---- plan.c: an instruction with its variables expanded. */

enum step_kind {
    STEP_CONFIG, /* Changes only the image configuration. */
    STEP_RUN,
    STEP_COPY,
    STEP_DIRECTORY, /* WORKDIR, which may create a directory. */
};

#define FROM_CONTEXT (-1L)
#define FROM_IMAGE   (-2L)

struct step {
    const struct dockerfile_instruction *instruction;
    enum step_kind kind;
    json_t *argv;                 /* RUN: the command and its arguments. */
    json_t *env;                  /* RUN: "NAME=VALUE" strings; the last duplicate wins. */
    json_t *mounts;               /* RUN: one JSON object of options per --mount. */
    char *directory;              /* The working directory. */
    char *user;                   /* RUN: the user to run as. */
    bool no_network;              /* RUN --network=none */
    struct image_strings sources; /* COPY: source patterns. */
    char *target;                 /* COPY: absolute destination. */
    long from;                    /* COPY: a stage index, FROM_CONTEXT or FROM_IMAGE. */
    const struct base *base;      /* COPY: the source image if `from` is FROM_IMAGE. */
    char *owner;                  /* COPY --chown; may be NULL. */
    long mode;                    /* COPY --chmod; -1 if absent. */
    char **heredocs;              /* COPY: the expanded heredocs. */
};

/* ---- stage.c: the layers built so far. */

struct tree {
    struct image_strings directories; /* Layer directories, bottom first. */
    json_t *layers;                   /* Manifest descriptors. */
    json_t *diff_ids;
    json_t *history;
    char *created;                      /* RFC 3339 time of the last layer, or "". */
    char chain[IMAGE_DIGEST_BYTES_MAX]; /* A digest that identifies the sequence of layers. */
    size_t created_count;               /* Layers that the agent does not have yet. */
};

struct stage {
    const struct dockerfile_stage *from;
    bool is_needed;
    long parent;             /* A stage index, or FROM_IMAGE. */
    const struct base *base; /* NULL for FROM scratch. */
    json_t *config;          /* The image configuration at the end of the stage. */
    struct step *steps;
    size_t steps_count;
    struct tree tree;
    bool is_kept; /* The stage's layers are already part of an image in the archive. */
};

/* ---- cache.c */

struct cached {
    char key[IMAGE_DIGEST_BYTES_MAX];
    char diff_id[IMAGE_DIGEST_BYTES_MAX];
    json_t *layer;   /* Manifest descriptor. */
    json_t *history; /* The layer's entry in the image history. */
};

struct cache {
    struct cached *items;
    size_t count, capacity;
};

/* ---- The state of one build */

struct runner;

struct build {
    const struct build_options *options;
    const char *file; /* The Dockerfile's path. */
    struct arena arena;
    struct dockerfile dockerfile;
    struct dockerfile_ignore ignore;
    struct source context;
    struct base **bases;
    size_t bases_count, bases_capacity;
    struct stage *stages; /* One per Dockerfile stage. */
    size_t target;
    char *images_dir;
    char *work_dir;
    int work_fd, lock_fd;
    unsigned int directories_count; /* Number of layer directories created in `work_dir`. */
    struct cache cache;
    struct image_archive archive;
    struct runner *runner; /* Created when the first RUN step executes. */
    size_t steps_count, steps_done;
    bool line_open;      /* The last output did not end with a newline. */
    size_t output_begun; /* Bytes that the current step has printed. */
};

/* base_image.c: finds or pulls a base image, which `build` owns. */
int base_get(struct build *build, const char *name, const struct base **ret_base,
             struct error *error);
void base_free(struct base *base);
/* Reads a JSON blob from the image store. */
json_t *base_read_document(struct image_store *store, const char *digest, struct error *error);

/* image_config.c: accessors for the `config` object of an image configuration. Returned strings are
 * borrowed. */
json_t *config_of_scratch(void);
/* Returns the document's `config` object, creating it if missing. */
json_t *config_of(json_t *document);
const char *config_text(json_t *document, const char *key); /* Returns "" if absent. */
void config_set_text(json_t *document, const char *key, const char *text);
/* Sets a member of a nested object, such as ExposedPorts. */
void config_add_member(json_t *document, const char *key, const char *name, json_t *value);
const char *config_env(json_t *document, const char *name); /* Returns NULL if unset. */
void config_set_env(json_t *document, const char *name, const char *value);

/* variables.c: the variables that are visible to an instruction. */
struct scope {
    struct build *build;
    json_t *config;    /* NULL before the first FROM. */
    json_t *arguments; /* Maps ARG names to values. */
};
/* The caller frees `ret_text` with mem_free(). */
int scope_expand(const struct scope *scope, const char *word, char **ret_text, struct error *error);
int scope_expand_heredoc(const struct scope *scope, const char *text, char **ret_text,
                         struct error *error);
/* Declares an ARG. Its value is the first that is set of: --build-arg, `preset`, and the global ARG
 * in `outside`. */
int scope_declare(const struct scope *scope, const char *name, const char *preset,
                  const json_t *outside, struct error *error);
/* Returns the predefined platform ARGs, such as TARGETARCH. */
json_t *scope_platform(void);
/* Returns the environment for RUN as "NAME=VALUE" strings. */
json_t *scope_env(const struct scope *scope);
/* Returns the proxy build arguments, such as http_proxy. The step's environment overrides them, and
 * they are not part of the cache key. */
json_t *scope_proxies(const struct build *build);
bool scope_is_proxy(const char *name);

/* apply.c: applies one instruction by filling in its step and updating the configuration. */
struct applier {
    struct scope scope;
    size_t stage;
    const json_t *outside; /* The ARGs declared before the first FROM. */
    bool has_command;      /* This stage has a CMD. */
};
int apply(struct applier *applier, const struct dockerfile_instruction *instruction,
          struct step *step, struct error *error);

/* Defined in run_mounts.c. */
int mounts_parse(struct applier *applier, const struct dockerfile_instruction *instruction,
                 json_t **ret_mounts, struct error *error);
/* Deletes cache mounts that have not been used for a week. */
void mounts_expire(const struct build *build);

/* Defined in plan.c. */
int plan_build(struct build *build, struct error *error);
void stage_free_plan(struct stage *stage);

/* overlay.c: overlayfs mounts in the builder's mount namespace. */
int mount_tree(const struct build *build, const struct image_strings *directories,
               const char *upper, const char *work, const char *target, struct error *error);
void unmount_tree(const char *target);

/* copy.c: runs COPY and WORKDIR inside `root_fd`. */
int copy_step(struct build *build, const struct step *step, const struct image_strings *directories,
              const struct source *source, int root_fd, struct error *error);
/* Creates a directory and its parents in the image. `ret_created` is true if it was missing. */
int copy_create_directory(int root_fd, const char *path, int *ret_fd, bool *ret_created,
                          struct error *error);

/* Defined in run.c. */
int runner_new(struct build *build, struct runner **ret_runner, struct error *error);
void runner_free(struct runner *runner);
/* Runs a step on top of the given layers and moves its changes to `upper`. */
int runner_run(struct runner *runner, const struct step *step,
               const struct image_strings *directories, const char *upper, struct error *error);
/* Returns true after SIGINT, SIGTERM or SIGHUP, which a runner catches. */
bool runner_is_interrupted(struct runner *runner);

/* Defined in cache.c. */
int cache_open(struct cache *cache, const char *images_dir, struct error *error);
void cache_close(struct cache *cache);
const struct cached *cache_find(const struct cache *cache, const char *key);
/* Formats the history comment that records a layer's cache key. */
void cache_comment(const char *key, char comment[static IMAGE_DIGEST_BYTES_MAX + 16]);

/* Defined in stage.c. */
int stage_run(struct build *build, struct stage *stage, struct error *error);

/* Defined in layers.c. */
void stage_begin(const struct build *build, struct stage *stage);
/* Returns the image configuration with the stage's current layers. */
json_t *stage_document(const struct stage *stage);
void tree_begin_from_image(struct tree *tree, const struct base *base);
/* Takes ownership of `history`. */
void tree_add_layer(struct tree *tree, const char *directory, json_t *layer, const char *diff_id,
                    json_t *history);
/* Adds a history entry for a step that changed no files. */
void tree_add_empty_step(struct tree *tree, const struct step *step);
void tree_fini(struct tree *tree);

/* Defined in cache_key.c. */
int step_key(const struct stage *stage, const struct step *step, const struct source *source,
             char key[static IMAGE_DIGEST_BYTES_MAX], struct error *error);

/* progress.c: progress output, one line per step. */
void print_step(struct build *build, const struct step *step, const struct stage *stage);
void print_output(struct build *build, const void *text, size_t size_bytes);
void print_step_result(struct build *build, const char *what);
void print_built(const struct build *build, const char *id);

/* Prefixes `error` with the instruction's location and verb. Returns -1. */
int prefix_location(const struct build *build, const struct dockerfile_instruction *instruction,
                    struct error *error);

#endif
