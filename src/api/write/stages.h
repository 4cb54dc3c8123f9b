/* A write as a state machine (docs/adr/0172). It runs tables of stages until it has finished or has
 * a need. server/writes.c satisfies the need, and steps the write again.
 *
 * A write resumes at the stage that had the need, with two exceptions:
 *
 * - Validation depends on the whole cluster, so its results hold only within one step. A write that
 *   has begun to validate resumes at its first stage in WRITE_VALIDATING.
 * - If what it has read is outdated, the write returns to WRITE_READING.
 *
 * A stage must therefore give the same result when it is repeated, and only the commit or the last
 * stage may have side effects. */
#ifndef SHOAL_API_WRITE_STAGES_H
#define SHOAL_API_WRITE_STAGES_H

#include "seal/digest.h"
#include "src/api/request/request.h"

/* stages.c has the table of transitions. */
enum write_state {
    WRITE_READING,    /* Builds what the client wants from the body and the current object. */
    WRITE_MUTATING,   /* Mutating webhooks change it. */
    WRITE_VALIDATING, /* Shoal completes it, and checks it against the cluster's state. */
    WRITE_REVIEWING,  /* Policies, validating webhooks and the quota coordinator decide. */
    WRITE_COMMITTING,
    WRITE_RESPONDING,
    WRITE_FINISHED, /* The request has a response, or a handler has taken it over. */
};

enum write_need {
    WRITE_NEEDS_NOTHING,
    WRITE_NEEDS_COPY,         /* The version of the URL's object that its coordinator has. */
    WRITE_NEEDS_ADMISSION,    /* The admission chain's answer to `question`. */
    WRITE_NEEDS_CONVERSION,   /* A conversion webhook's answer to `question`. */
    WRITE_NEEDS_FORWARDING,   /* To `receiver`, which then responds. */
    WRITE_NEEDS_QUOTA_TURN,   /* The end of earlier writes that use the quotas of `key`. */
    WRITE_NEEDS_CONFIRMATION, /* Of the user's access, by a majority of the voters. */
    WRITE_NEEDS_TRUST,        /* A Namespace that records the usage in `request->trust`. */
    WRITE_NEEDS_COMMIT,       /* The `outcome` of `core_request`. */
    WRITE_NEEDS_REREAD,       /* Only time on the event loop, to read the object again. */
};

struct write;
/* A table of stages ends with WRITE_STAGES_END. */
struct write_stage {
    enum write_state state;
    /* Returns true if it is done. Otherwise it has recorded a need (`write_needs`), or has finished
     * the write, usually with an error response. */
    bool (*run)(struct write *write);
};
#define WRITE_STAGES_END {WRITE_FINISHED, NULL}

/* A place to resume at. The warnings of later stages are withdrawn. */
struct write_position {
    const struct write_stage *stage;
    size_t headers_bytes;
};

struct write_digest {
    char text[2 * SEAL_DIGEST_BYTES + 1];
};

struct write_question {
    struct write_digest digest; /* Of everything that the answer depends on. */
    json_t *object;
    json_t *old_object; /* This and the next two are for admission. */
    unsigned phase;
    const char *operation;
    const struct model_kind_info *kind; /* The version to convert to. */
};

/* The core's reply to a commit. */
struct write_outcome {
    enum error_code code;
    const char *message;
    struct bytes object; /* An encoded `wire_object`; may be empty. */
};

/* The request owns its write, and the write owns its JSON values, each of which may be NULL. */
struct write {
    struct api *api;
    struct api_request *request;
    struct resource_path path;
    enum write_state state;
    const struct write_stage *next;
    struct write_position start, position;
    struct write_position validation; /* Its stage is NULL until validation begins. */
    struct core_request unvalidated;  /* `core_request` as it was then. */

    /* The current need. */
    enum write_need need;
    struct write_question question;
    uint64_t receiver;                   /* The node that WRITE_NEEDS_FORWARDING names. */
    const char *receiver_role;           /* Describes that node in errors. */
    const struct write_outcome *outcome; /* Set only for the step that follows a commit. */
    struct write_digest facts;           /* What the write had read when it began to wait. */

    /* These last for one step; see `write_stored` and `write_shown`. */
    json_t *stored, *shown;

    /* These last as long as the write. */
    uint64_t seed;   /* For generated names and UIDs, which must not change once reviewed. */
    json_t *answers; /* By the digest of their question. */
    boot_ms_t answers_deadline_boot_ms;
    /* The token generated for a token Secret. Its signature is random, so it is kept here and does
     * not change during the request. */
    struct buf token;
    bool has_fetched;   /* The coordinator's copy was requested. */
    bool has_forwarded; /* It was forwarded. If it runs again, that node has not responded. */
    bool is_confirmed;  /* The voters have confirmed the user's access since the last answer. */
    bool has_committed; /* The first of two commits has succeeded. */

    /* These last until the write returns to WRITE_READING. */
    json_t *current;       /* The object as clients read it. */
    json_t *converted;     /* A custom object in the version of the URL, once it is needed. */
    json_t *body;          /* What the client sends to a subresource, such as a Scale. */
    json_t *document;      /* The object as the client wants it. */
    json_t *config, *live; /* For a server-side apply: the body, and the stored object. */
    json_t *unmutated;     /* `document` as mutating webhooks see it. */
    json_t *managers;      /* The managers of `unmutated`. */
    struct {
        json_t *config;  /* The body of a server-side apply. */
        json_t *shown;   /* The status of `current`, without Shoal's extensions. */
        json_t *stored;  /* The body of the stored status. */
        json_t *written; /* The validated status of `body`. */
        json_t *next;    /* The body to store. */
    } status;
    bool is_unnamed;         /* The client has left the name to the server. */
    bool is_mutated;         /* A webhook has changed `document`. */
    bool has_checked_fields; /* The client's unknown and duplicate fields have been reported. */
    bool is_admitted;        /* Admission has seen `body`, and need not see the object. */
    struct preconditions preconditions;
    struct core_request core_request; /* Points only into this structure. */
    /* Optional. Takes ownership of the written object, and returns the body of the response. */
    json_t *(*present)(json_t *object);
    bool (*respond)(struct write *write); /* Optional. Replaces the last stage. */
    json_t *response;                     /* Data for `respond`, saved before the commit. */

    /* These last until validation begins again. */
    json_t *draft; /* The copy of `document` that validation completes. */
    bool has_object;
    struct model_object object; /* The validated draft. */
    struct buf text;            /* The body to commit, if it is not that of `object`. */
    char key[MODEL_KEY_TEXT_BYTES_MAX], companion_key[MODEL_KEY_TEXT_BYTES_MAX];
    bool is_first_store;     /* It stores a pod or an implicit object that clients have seen. */
    int64_t replicas_before; /* -1 if there was no replica count. */
    long revision_before;    /* For a write to a Deployment; otherwise 0. */
};

/* ---- For handlers and stages */
/* Gives the request a write of its subject, which the server steps once the handler returns. */
void write_start(struct api_request *request, const struct write_stage *stages);
/* Selects the stages that follow the current one. Returns true. */
bool write_continue(struct write *write, const struct write_stage *stages);
bool write_needs(struct write *write, enum write_need need); /* Returns false. */
/* Records WRITE_NEEDS_FORWARDING, and returns false. `role` must outlive the request. */
bool write_forward(struct write *write, uint64_t node, const char *role);
/* Returns the borrowed answer to the question with the inputs `content`, which it consumes. If
 * there is none yet, records the need and returns NULL. The question's values are then shared, and
 * must not change during the wait. */
json_t *write_ask(struct write *write, enum write_need need, struct write_question question,
                  json_t *content);
/* Records the need of a copy and returns true, unless the write has had one or the object has no
 * coordinator. */
bool write_fetches(struct write *write);
/* Responds that the object does not exist, unless the write needs a copy first. Returns false. */
bool write_lacks_object(struct write *write);
/* Gets the key of the object in the URL. Returns false if there is none, or it is invalid. */
bool write_path_key(const struct write *write, struct model_key *ret_key);
/* Return `object_stored` and `object_find` of the object in the URL, or NULL. A step parses it only
 * once, so the results are borrowed and read-only, and must not be used after a side effect. */
json_t *write_stored(struct write *write);
json_t *write_shown(struct write *write);
/* Replaces one of the write's values, and takes ownership of `value`. Returns false for NULL. */
bool write_keep(json_t **member, json_t *value);
/* Makes a canonical dump of `json` the body to commit. */
void write_set_body(struct write *write, const json_t *json);

/* ---- For the server */
/* Runs stages until one has a need, which it returns, or the write has finished. */
enum write_need write_step(struct write *write);
/* Records the answer to the current question, and takes ownership of it. */
void write_answer(struct write *write, json_t *answer);
/* Discards what the write has read, and returns to its first stage. */
void write_read_again(struct write *write);
struct write_digest write_digest_of(json_t *content); /* Consumes `content`. */
void write_free(struct write *write);                 /* Accepts NULL. */

#endif
