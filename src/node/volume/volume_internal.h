/* Shared by the files of this module. */
#ifndef SHOAL_VOLUME_INTERNAL_H
#define SHOAL_VOLUME_INTERNAL_H

#include <jansson.h>

#include "dirtree/stream.h"
#include "volume/orphan_detection.h"
#include "volume/volume.h"

#define VOLUMES     "volumes"
#define CREATED_DIR "volumes-made"
#define TRASH       ".trash"
#define INCOMING    ".incoming"
#define CAPTURES    ".captures"
#define REPLICAS    ".replicas"
#define SNAPSHOTS   "snapshots"
#define ABOUT       "about"
#define ORIGIN      "origin"
#define DATA        "data"

/* ---- volume.c */
/* These three return -1 with errno set on failure. */
int volume_open_directory(int dir_fd, const char *name, bool create);
/* Opens DATA, which may be a link to a dedicated file system. */
int volume_open_data(int dir_fd);
/* Replaces a small file, atomically and durably. */
int volume_write_file(int dir_fd, const char *name, struct bytes contents);
/* Opens the subdirectory `name` of the data directory, and creates it first if `create` is set. */
int volume_open_below(const char *data_dir, const char *name, bool create, struct error *error);
/* Calls `visit` for each entry of the directory `path`, if it exists, until it returns false. */
void volume_each_entry(int dir_fd, const char *path,
                       bool (*visit)(void *context, int dir_fd, const char *name), void *context);
int volume_set_about(const char *data_dir, const char *name, struct bytes about,
                     struct error *error);
/* Creates the directories in the empty `dir_fd`. `ret_staging` must start with -1 in each field. */
int volume_stage(const char *data_dir, int volumes_fd, int dir_fd, struct volume_sizing sizing,
                 struct volume_staging *ret_staging, struct error *error);
/* Like `volume_accept`, for the directory `from`, which is relative to the volumes directory. */
int volume_accept_from(const char *data_dir, const char *from, const char *name, struct bytes about,
                       struct error *error);
/* The same for data that is already on disk. It does not wait for other writes to the disk. */
int volume_install(const char *data_dir, const char *from, const char *name, struct bytes about,
                   struct error *error);
/* Returns the volume name from a trash entry "TIME-NAME", or NULL for any other string. */
const char *volume_parse_discarded(const char *entry, uint64_t *ret_since_seconds);

/* ---- captures.c */
/* Creates the empty directory of a capture, and returns its descriptor. */
int volume_capture_open(int volumes_fd, uint64_t id, struct error *error);

/* ---- trash.c */
/* Moves the directory `from` to the trash. It has the old data of a volume that was converted
 * (volume/conversion.h). Returns -1 with errno set on failure. */
int volume_trash_converted(int volumes_fd, const char *from, const char *name,
                           uint64_t now_seconds);

/* ---- update.c */
/* Fails unless the stream ends properly here. Until then, the sender can withdraw its data. */
int volume_expect_end(const struct dirtree_source *source, struct error *error);

/* ---- manifest.c */
/* IDs are hex strings, because JSON numbers cannot hold 64 bits. */
uint64_t volume_decode_id(const json_t *json);
json_t *volume_encode_id(uint64_t id);
/* Copies a string unless it does not fit. A truncated name could match another name. */
void volume_decode_text(const json_t *json, char *text, size_t size_bytes);

/* ---- rename.c. On failure, these return -1 with errno set. */
/* Renames `from` in `from_fd` to the first free name of the form "NAME-old-NUMBER". */
int volume_rename_aside(int from_fd, const char *from, int volumes_fd, const char *name);
/* Frees up `name` by renaming the volume that has it, if any. That volume becomes orphaned. */
int volume_vacate(int volumes_fd, const char *name);
bool volume_has_data(int dir_fd, const char *name);
/* Returns a number that changes when the directory is replaced by another one. */
uint64_t volume_identify_directory(int dir_fd, const char *path);
/* Like `volume_identify_directory`, but a conversion does not change the number. */
uint64_t volume_origin(int dir_fd, const char *path);
/* Sets it for the data of the dedicated file system whose top directory is `root_fd`. */
int volume_set_origin(int root_fd, uint64_t origin);

/* ---- orphan_detection.c: the two conditions for a deletion */
bool volume_is_deleted(const struct volume_manifest *manifest, const struct volume_facts *facts);
bool volume_is_moved(const struct volume_manifest *manifest, const struct volume_facts *facts);

#endif
