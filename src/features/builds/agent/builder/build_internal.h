/* Types and functions shared within the builder, grouped by file. A build first plans every
 * instruction, then runs the steps and writes an archive (image/archive.h). */
#ifndef SHOAL_BUILDS_AGENT_BUILDER_BUILD_INTERNAL_H
#define SHOAL_BUILDS_AGENT_BUILDER_BUILD_INTERNAL_H

#include <jansson.h>
#include <limits.h>
#include <stdint.h>
#include <sys/stat.h>

#include "base/architecture.h"
#include "dockerfile/dockerfile.h"
#include "dockerfile/ignore.h"
#include "image/archive.h"
#include "image/digest.h"
#include "image/image.h"
#include "image/pack.h"
#include "image/store.h"
#include "src/features/builds/agent/builder/build.h"

#define DIRECTORIES_DEPTH_MAX 256 /* Maximum directory depth in a layer. */
#define PLAN_BYTES_MAX        ((size_t)64 << 20)
#define PLATFORM              "linux/" ARCHITECTURE

/* ---- file_matching.c: a directory that COPY reads from. Paths cannot escape it. */

struct source {
    int fd;
    const struct dockerfile_ignore *ignore; /* NULL if nothing is ignored. */
    bool has_owners; /* Preserve owners and extended attributes. False for the context. */
    /* COPY --parents and --exclude; may be NULL. They are relative to the start of a walk. */
    const char *include;
    const struct dockerfile_ignore *exclude;
};

struct source_entry {
    /* Relative to the directory being walked; "" when the walk is of a single file. */
    const char *path;
    int fd; /* O_PATH descriptor of the entry. For a symbolic link, it refers to the link itself. */
    struct stat status;
    bool leaving;        /* True on a directory's second visit, which follows its contents. */
    bool is_only_parent; /* A directory that is filtered out, but has contents that are not. */
};

typedef int source_visit(void *context, const struct source_entry *entry, struct error *error);

/* Appends the sorted names in a directory. `fd` may be an O_PATH descriptor. */
int source_list(int fd, struct image_strings *names, struct error *error);
/* Fails with ERROR_NOT_FOUND if `path`, which is not a pattern, is missing or ignored. */
int source_check(const struct source *source, const char *path, struct error *error);
/* Visits the extended attributes of an entry that a layer can store. */
int source_each_attribute(const struct source_entry *entry,
                          int (*visit)(void *context, const char *name, struct bytes value,
                                       struct error *error),
                          void *context, struct error *error);
/* Appends the sorted paths that match `pattern`. No match is not an error. */
int source_find(const struct source *source, const char *pattern, struct image_strings *paths,
                struct error *error);
/* Visits a file, or a directory's contents in name order. */
int source_walk(const struct source *source, const char *path, source_visit *visit, void *context,
                struct error *error);
/* Adds names, modes and contents to the digest. */
int source_hash(const struct source *source, const char *path, struct digest *digest,
                struct error *error);

/* ---- layers.c: the layers of an image, or those that a stage has built so far. */

struct tree {
    struct image_strings directories; /* Distinct layer directories, bottom first. */
    json_t *layers;                   /* Manifest descriptors. */
    json_t *diff_ids;
    json_t *history;
    char *created;                      /* RFC 3339 time of the last layer, or "". */
    char chain[IMAGE_DIGEST_BYTES_MAX]; /* A digest that identifies the sequence of layers. */
    size_t created_count;               /* Layers that the agent does not have yet. */
};

/* ---- base_image.c: a base image in the agent's store. */

struct base {
    char *name;
    struct image *image;
    json_t *config, *manifest;
    struct tree tree;
};

/* ---- plan.c: an instruction with its variables expanded. */

enum step_kind {
    STEP_CONFIG, /* Changes only the image configuration. */
    STEP_RUN,
    STEP_COPY,
    STEP_DIRECTORY, /* WORKDIR, which may create a directory. */
};

/* A source of COPY or ADD. */
struct input {
    enum { INPUT_PATH, INPUT_URL, INPUT_HEREDOC } kind;
    const char *text; /* A path with wildcards, a URL, or the contents. */
    const char *name; /* The file name for a URL or heredoc. */
};

enum mount_type { MOUNT_BIND, MOUNT_CACHE, MOUNT_SECRET, MOUNT_TMPFS, MOUNT_SCRIPT };

struct step_mount {
    enum mount_type type;
    const char *target;        /* Absolute. NULL for a secret that is only a variable. */
    const struct tree *origin; /* A stage or image to read from; NULL for the context. */
    const char *source;        /* A path in `origin`, or the text of a script. */
    const char *id;            /* Identifies a cache or secret. */
    const char *variable;      /* The variable that receives a secret, or NULL. */
    bool is_read_only, is_required;
    uint32_t uid, gid, mode;
    uint64_t size_bytes; /* Size of a tmpfs; 0 for the default. */
};

/* Strings and arrays are in the plan's arena. */
struct step {
    const struct dockerfile_instruction *instruction;
    enum step_kind kind;
    const char *directory; /* RUN and WORKDIR: the working directory. */
    const char *user;      /* Runs the command, or owns the new files; "" if not set. */
    /* RUN */
    json_t *argv;
    json_t *env; /* Maps names to values. */
    struct step_mount *mounts;
    size_t mounts_count;
    bool no_network;
    /* COPY and ADD */
    const struct tree *origin; /* A stage or image to read from; NULL for the context. */
    struct input *inputs;
    size_t inputs_count;
    const char *target;          /* Absolute. Ends in '/' if it must be a directory. */
    const char *mode, *checksum; /* May be NULL. */
    struct dockerfile_ignore exclude;
    bool keeps_parents, unpacks_files, unpacks_downloads;
};

/* ---- stage.c */

struct stage {
    const struct dockerfile_stage *from;
    bool is_needed;
    long parent;             /* A stage index, or -1. */
    const struct base *base; /* NULL for FROM scratch. */
    json_t *config;          /* The image configuration at the end of the stage. */
    json_t *variables;       /* The variables at the end of the stage. */
    struct step *steps;
    size_t steps_count, steps_capacity;
    struct tree tree;
    bool is_kept; /* The stage's layers are already part of an image in the archive. */
};

/* ---- layer_cache.c */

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
    const char *file;   /* The Dockerfile's path. */
    struct arena arena; /* For parsing. */
    struct arena plan;
    size_t triggers_bytes; /* The size of the ONBUILD triggers parsed so far. */
    json_t *globals;       /* The predefined ARGs and those before the first FROM. */
    struct dockerfile dockerfile;
    struct dockerfile_ignore ignore;
    struct source context;
    struct base **bases;
    size_t bases_count, bases_capacity;
    struct stage *stages; /* One per Dockerfile stage. */
    size_t target;
    char *images_dir;
    char *work_dir;
    int work_fd;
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

/* arg_and_env.c: the variables that are visible to an instruction. */
struct scope {
    struct build *build;
    json_t *variables; /* Maps names to values. */
};
/* The result is in the plan's arena. */
int scope_expand(const struct scope *scope, const char *word, const char **ret_text,
                 struct error *error);
int scope_expand_heredoc(const struct scope *scope, const char *text, const char **ret_text,
                         struct error *error);
int scope_set(const struct scope *scope, const char *name, const char *value, struct error *error);
/* Applies an ARG instruction. A value is the first that is set of: --build-arg, the default, and
 * the global ARG. */
int scope_declare(const struct scope *scope, const struct dockerfile_instruction *instruction,
                  struct error *error);
/* Sets the variables of an image configuration. */
int scope_import(const struct scope *scope, json_t *config, struct error *error);
/* Returns the predefined ARGs, such as TARGETARCH. `target` is the name of the target stage. */
json_t *scope_predefined(const struct build *build, const char *target);
bool scope_is_proxy(const char *name);
/* Appends a secret's contents, or returns false if the build does not have it. */
bool secret_find(const struct build *build, const char *id, struct buf *contents);
/* Returns the variables of a RUN step, including proxy settings and secrets. */
json_t *step_environment(const struct build *build, const struct step *step);

/* instructions.c: applies a step's instruction by filling in the step and updating the
 * configuration. */
struct applier {
    struct scope scope;
    json_t *config;
    size_t stage;
    bool has_command; /* This stage has a CMD. */
};
int apply(struct applier *applier, struct step *step, struct error *error);

/* instruction_mounts.c: returns the unexpanded options of a --mount flag as an object, or NULL. */
json_t *mount_fields(const char *text, struct error *error);

/* target_stages.c: marks the needed stages, and gives each its base and its unplanned steps. */
int stages_select(struct build *build, struct error *error);
/* Returns the stage that a name or number in stage `current` refers to, or -1 for an image. The
 * result is not below `current` for a reference that is invalid. */
long stages_find_origin(const struct build *build, const char *name, size_t current);

/* Defined in run_mounts.c. */
/* Deletes cache mounts that have not been used for a week. */
void mounts_expire(const struct build *build);

/* Defined in plan.c. */
int plan_build(struct build *build, struct error *error);
/* Copies `text` into the plan's arena. Fails with ERROR_LIMIT. */
int plan_keep(struct build *build, const char *text, const char **ret_text, struct error *error);
void stage_free_plan(struct stage *stage);

/* overlay.c: overlayfs mounts in the builder's mount namespace. */
int mount_tree(const struct build *build, const struct image_strings *directories,
               const char *upper, const char *work, const char *target, struct error *error);
void unmount_tree(const char *target);

/* Defined in run_step.c. */
int runner_new(struct build *build, struct runner **ret_runner, struct error *error);
void runner_free(struct runner *runner);
/* Runs a step on top of the given layers and moves its changes to `upper`. */
int runner_run(struct runner *runner, const struct step *step,
               const struct image_strings *directories, const char *upper, struct error *error);
/* Returns true after SIGINT, SIGTERM or SIGHUP, which a runner catches. */
bool runner_is_interrupted(struct runner *runner);

/* Defined in layer_cache.c. */
int cache_open(struct cache *cache, const char *images_dir, const struct build_options *options,
               struct error *error);
void cache_close(struct cache *cache);
const struct cached *cache_find(const struct cache *cache, const char *key);
/* Formats the history comment that records a layer's cache key. */
void cache_comment(const char *key, char comment[static IMAGE_DIGEST_BYTES_MAX + 16]);
/* Precedes the cache key in the comment of a history entry. */
#define CACHE_COMMENT_PREFIX "shoal.step "
/* The member of a built image's configuration that holds the UID of its namespace. */
#define CACHE_OWNER_UID_MEMBER "dev.shoal.namespace-uid"

/* copy_sources.c: receives what the planned steps read, and fails if a source is missing. */
int context_receive(struct build *build, struct error *error);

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

/* progress.c: progress output, one line per step. */
void print_step(struct build *build, const struct step *step, const struct stage *stage);
/* Begins a line that print_step_result() completes. */
void print_phase(struct build *build, const char *text);
void print_output(struct build *build, const void *text, size_t size_bytes);
void print_warning(struct build *build, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void print_step_result(struct build *build, const char *what);
/* Announces the last phase, which takes a while for a large image. */
void print_saving(struct build *build);
void print_built(const struct build *build, const char *id);

/* Prefixes `error` with the instruction's location and verb. Returns -1. */
int prefix_location(const struct build *build, const struct dockerfile_instruction *instruction,
                    struct error *error);

#endif
