/*
 * The files of the builder: build.c (order of things), plan.c, apply.c and scope.c (what each
 * instruction means, before anything runs), config.c (the image's configuration), base.c (images to
 * begin with), stage.c (doing it), tree.c (what is made), source.c, copy.c, mount.c and run.c
 * (how), mounts.c (RUN --mount), key.c and cache.c, say.c. The result is an archive of
 * image/archive.h.
 */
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
#include "image/make.h"
#include "image/store.h"

#define FOLDERS_DEPTH_MAX 256 /* as deep as a layer may be */

/* ---- source.c: a folder that COPY takes files from; nothing leads out of it */

struct source {
    int fd;
    const struct dockerfile_ignore *ignore; /* NULL: all is there */
    bool has_owners; /* those of an image count; those of this machine mean nothing there */
};

struct source_entry {
    const char *path; /* below where the walk began; "" for a file that it began with */
    int fd;           /* O_PATH, also of a symbolic link */
    struct stat status;
    bool leaving; /* a folder, after all that is in it */
    unsigned int depth;
};

typedef int source_visit(void *context, const struct source_entry *entry, struct error *error);

/* Adds the paths that a pattern means, sorted. None is no failure. */
int source_find(const struct source *source, const char *pattern, struct image_texts *paths,
                struct error *error);
/* Visits a file, or all that is in a folder, in order of names. */
int source_walk(const struct source *source, const char *path, source_visit *visit, void *context,
                struct error *error);
/* Adds names, modes and contents to the digest. */
int source_hash(const struct source *source, const char *path, struct digest *digest,
                struct error *error);

/* ---- base.c: an image that the agent has */

struct base {
    char *name;
    struct image *image;
    json_t *config, *manifest; /* the documents */
};

/* ---- plan.c: what each instruction means, with its variables replaced */

enum step_kind {
    STEP_CONFIG, /* nothing to do: it is in the stage's configuration */
    STEP_RUN,
    STEP_COPY,
    STEP_FOLDER, /* WORKDIR: makes it */
};

#define FROM_CONTEXT (-1L)
#define FROM_IMAGE   (-2L)

struct step {
    const struct dockerfile_instruction *instruction;
    enum step_kind kind;
    json_t *argv;               /* RUN */
    json_t *env;                /* RUN: "NAME=VALUE", the last one counts */
    json_t *mounts;             /* RUN --mount: an object of texts each */
    char *folder;               /* the working directory */
    char *user;                 /* RUN */
    bool is_alone;              /* RUN --network=none */
    struct image_texts sources; /* COPY: patterns */
    char *target;               /* COPY: absolute */
    long from;                  /* COPY: a stage, FROM_CONTEXT or FROM_IMAGE */
    const struct base *base;    /* COPY: for FROM_IMAGE */
    char *owner;                /* COPY --chown; NULL: none */
    long mode;                  /* COPY --chmod; -1: none */
    char **documents;           /* COPY <<END: instruction->documents, expanded */
};

/* ---- stage.c: files and layers as far as they are made */

struct tree {
    struct image_texts folders; /* for overlayfs, bottom first */
    json_t *layers;             /* descriptors of the manifest */
    json_t *diff_ids;
    json_t *history;
    char *created;                      /* of the last layer; RFC 3339, or "" */
    char chain[IMAGE_DIGEST_BYTES_MAX]; /* names all layers together */
    size_t made_count;                  /* layers that the agent does not have yet */
};

struct stage {
    const struct dockerfile_stage *from;
    bool is_needed;
    long parent;             /* a stage, or FROM_IMAGE */
    const struct base *base; /* NULL: scratch */
    json_t *config;          /* the image's configuration at the end of the stage */
    struct step *steps;
    size_t steps_count;
    struct tree tree;
    bool is_kept; /* an image of the archive has its layers */
};

/* ---- cache.c */

struct cached {
    char key[IMAGE_DIGEST_BYTES_MAX];
    char diff_id[IMAGE_DIGEST_BYTES_MAX];
    json_t *layer;   /* its descriptor */
    json_t *history; /* its entry */
};

struct cache {
    struct cached *items;
    size_t count, capacity;
};

/* ---- the whole */

struct runner;

struct build {
    const struct build_options *options;
    const char *file; /* for messages */
    struct arena arena;
    struct dockerfile dockerfile;
    struct dockerfile_ignore ignore;
    struct source context;
    json_t *arguments; /* given with --build-arg: NAME -> value */
    struct base **bases;
    size_t bases_count, bases_capacity;
    struct stage *stages; /* as many as the file has */
    size_t target;
    char *images_dir;
    char *work_dir;
    int work_fd, lock_fd;
    unsigned int folders_count; /* made in work_dir */
    struct cache cache;
    struct image_archive archive;
    struct runner *runner; /* made for the first RUN */
    size_t steps_count, steps_done;
    bool line_open;      /* what was said last has no line end yet */
    size_t output_begun; /* bytes that the step has written */
};

/* base.c. The image is the build's, until its end. */
int base_get(struct build *build, const char *name, const struct base **ret_base,
             struct error *error);
void base_free(struct base *base);
/* A document of the image store. */
json_t *base_read_document(struct image_store *store, const char *digest, struct error *error);

/* config.c: the `config` object of an image's configuration. Texts are borrowed. */
json_t *config_of_scratch(void);                            /* for scratch */
json_t *config_of(json_t *document);                        /* its `config`, made if missing */
const char *config_text(json_t *document, const char *key); /* "" if absent */
void config_set_text(json_t *document, const char *key, const char *text);
/* A member of an object in it, such as ExposedPorts. */
void config_add_member(json_t *document, const char *key, const char *name, json_t *value);
const char *config_env(json_t *document, const char *name); /* NULL: not set */
void config_set_env(json_t *document, const char *name, const char *value);

/* scope.c: the variables that an instruction sees */
struct scope {
    struct build *build;
    json_t *config;    /* NULL: before the first FROM */
    json_t *arguments; /* NAME -> value */
};
/* mem_free. */
int scope_expand(const struct scope *scope, const char *word, char **ret_text, struct error *error);
int scope_expand_document(const struct scope *scope, const char *text, char **ret_text,
                          struct error *error);
/* ARG: what --build-arg says, else `preset`, else what an ARG before the first FROM has
 * (`outside`). */
int scope_declare(const struct scope *scope, const char *name, const char *preset,
                  const json_t *outside, struct error *error);
/* What every Dockerfile may use: TARGETARCH and the like. */
json_t *scope_platform(void);
/* The environment of RUN: "NAME=VALUE". */
json_t *scope_env(const struct scope *scope);
/* Goes in front of it, and is no part of the cache's key: --build-arg http_proxy=... */
json_t *scope_proxies(const struct build *build);
bool scope_is_proxy(const char *name);

/* apply.c: one instruction; fills the step and changes the configuration. */
struct applier {
    struct scope scope;
    size_t stage;
    const json_t *outside; /* ARGs before the first FROM */
    bool has_command;      /* CMD stood in this stage */
};
int apply(struct applier *applier, const struct dockerfile_instruction *instruction,
          struct step *step, struct error *error);

/* mounts.c */
int mounts_parse(struct applier *applier, const struct dockerfile_instruction *instruction,
                 json_t **ret_mounts, struct error *error);
/* Removes caches that were not used for a week. */
void mounts_expire(const struct build *build);

/* plan.c */
int plan_build(struct build *build, struct error *error);
void stage_free_plan(struct stage *stage);

/* mount.c: overlayfs in our own mount namespace */
int mount_tree(const struct build *build, const struct image_texts *folders, const char *upper,
               const char *work, const char *target, struct error *error);
void unmount_tree(const char *target);

/* copy.c: COPY and WORKDIR inside of the root at `root_fd` */
int copy_step(struct build *build, const struct step *step, const struct image_texts *folders,
              const struct source *source, int root_fd, struct error *error);
/* Makes a folder of the image with those above it; `ret_made` tells if it was missing. */
int copy_make_folder(int root_fd, const char *path, int *ret_fd, bool *ret_made,
                     struct error *error);

/* run.c */
int runner_new(struct build *build, struct runner **ret_runner, struct error *error);
void runner_free(struct runner *runner);
/* Runs the step on these folders; what it wrote becomes the folder `upper`. */
int runner_run(struct runner *runner, const struct step *step, const struct image_texts *folders,
               const char *upper, struct error *error);
/* SIGINT and the like came; these do not end the process while there is a runner. */
bool runner_is_interrupted(struct runner *runner);

/* cache.c */
int cache_open(struct cache *cache, const char *images_dir, struct error *error);
void cache_close(struct cache *cache);
const struct cached *cache_find(const struct cache *cache, const char *key);
/* The comment of a layer's history that says by which step it was made. */
void cache_comment(const char *key, char comment[static IMAGE_DIGEST_BYTES_MAX + 16]);

/* stage.c */
int stage_run(struct build *build, struct stage *stage, struct error *error);

/* tree.c */
void stage_begin(const struct build *build, struct stage *stage);
/* The configuration with the layers that the stage has now. */
json_t *stage_document(const struct stage *stage);
void tree_begin_from_image(struct tree *tree, const struct base *base);
/* Takes `history` over. */
void tree_add_layer(struct tree *tree, const char *folder, json_t *layer, const char *diff_id,
                    json_t *history);
/* A step that changed no file. */
void tree_add_note(struct tree *tree, const struct step *step);
void tree_fini(struct tree *tree);

/* key.c */
int step_key(const struct stage *stage, const struct step *step, const struct source *source,
             char key[static IMAGE_DIGEST_BYTES_MAX], struct error *error);

/* say.c: a line a step */
void say_step(struct build *build, const struct step *step, const struct stage *stage);
void say_output(struct build *build, const void *text, size_t size_bytes);
void say_end(struct build *build, const char *what);
void say_built(const struct build *build, const char *id);

/* "FILE:LINE: " in front; returns -1. */
int blame(const struct build *build, const struct dockerfile_instruction *instruction,
          struct error *error);

#endif
