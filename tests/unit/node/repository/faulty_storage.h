/* A storage in memory that misbehaves on request. */
#ifndef SHOAL_TESTS_FAULTY_STORAGE_H
#define SHOAL_TESTS_FAULTY_STORAGE_H

#include "src/node/repository/storage/backend.h"

#define FAULTY_FILES_MAX 128

enum fault {
    FAULT_NONE,
    /* These affect one operation. */
    FAULT_ERROR,     /* It fails. */
    FAULT_AMBIGUOUS, /* It fails after taking effect. */
    FAULT_CORRUPT,   /* A byte that is read or written changes, or a listing has wrong sizes. */
    FAULT_LOST,      /* It succeeds without effect, a file is not found, or a listing lacks one. */
    /* These also affect all later operations. */
    FAULT_CRASH,   /* They fail. */
    FAULT_CANCEL,  /* The cancellation flag is set. */
    FAULT_FULL,    /* Writes fail. */
    FAULT_GARBLED, /* Reads of packs return wrong bytes. */
    FAULTS_COUNT
};

struct faulty_file {
    char path[128];
    struct buf contents;
};

struct faulty_storage {
    struct storage storage;
    struct faulty_file files[FAULTY_FILES_MAX];
    size_t files_count;
    enum fault fault;
    size_t fault_at, operations_count;
    bool has_corrupted_pack; /* A write stored a pack with a wrong byte. */
    const char *undeletable; /* Removals of paths that contain this are denied. May be NULL. */
    atomic_bool cancelled;
};

struct faulty_storage *faulty_storage_new(void);
/* Replaces the files of `to`. */
void faulty_storage_copy(const struct faulty_storage *from, struct faulty_storage *to);
/* Starts counting operations from 0. */
void faulty_storage_plan(struct faulty_storage *storage, enum fault fault, size_t fault_at);
/* Returns the `nth` file whose path contains `part`, or NULL. */
struct faulty_file *faulty_storage_find(struct faulty_storage *storage, const char *part,
                                        size_t nth);
void faulty_storage_delete(struct faulty_storage *storage, struct faulty_file *file);

#endif
