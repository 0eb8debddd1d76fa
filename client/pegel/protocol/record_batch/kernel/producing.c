/* The producer's loops over records. producing_reference.py documents each function, and tests
 * require the same results from both files.
 *
 * No Python code runs while a pointer into an item of a list is held, so the item stays alive.
 */
#define Py_LIMITED_API 0x030B0000 /* one binary for Python 3.11 and later */
#include <Python.h>

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { HEADER_SIZE = 61 };

/* A key or a value. The size of null is -1. */
typedef struct {
    char *bytes;
    Py_ssize_t size;
} Field;

static inline bool read_field(PyObject *list, Py_ssize_t index, Field *field) {
    PyObject *item = PyList_GetItem(list, index);
    *field = (Field){NULL, -1};
    if (item == Py_None) return true;
    return item && PyBytes_AsStringAndSize(item, &field->bytes, &field->size) == 0;
}

static inline int64_t length(const Field *field) { return field->size < 0 ? 0 : field->size; }

static bool has_arguments(Py_ssize_t given, Py_ssize_t expected) {
    if (given == expected) return true;
    PyErr_Format(PyExc_TypeError, "expected %zd arguments, got %zd", expected, given);
    return false;
}

/* Set an item of a new list, and give up the reference. `item` may be NULL after an error. */
static inline bool set_item(PyObject *list, Py_ssize_t index, PyObject *item) {
    return item && PyList_SetItem(list, index, item) == 0;
}

/* --- lines --- */

static const char *find(const Field *line, const Field *separator) {
    const char *at = line->bytes, *end = line->bytes + line->size;
    while (end - at >= separator->size && (at = memchr(at, *separator->bytes, (size_t)(end - at)))) {
        if (end - at < separator->size) break;
        if (!memcmp(at, separator->bytes, (size_t)separator->size)) return at;
        at++;
    }
    return NULL;
}

static PyObject *cut_lines(PyObject *Py_UNUSED(module), PyObject *const *arguments,
                           Py_ssize_t given) {
    Field separator, line;
    if (!has_arguments(given, 2)) return NULL;
    if (PyBytes_AsStringAndSize(arguments[1], &separator.bytes, &separator.size) < 0) return NULL;
    if (!separator.size) return PyErr_Format(PyExc_ValueError, "empty separator");
    Py_ssize_t count = PyList_Size(arguments[0]), lacking = 0;
    PyObject *keys = count < 0 ? NULL : PyList_New(count), *values = keys ? PyList_New(count) : NULL;
    bool is_done = values != NULL;
    for (Py_ssize_t i = 0; is_done && i < count; i++) {
        if (!(is_done = read_field(arguments[0], i, &line))) break;
        const char *at = line.size > 0 ? find(&line, &separator) : NULL;
        if (!at) {
            lacking++;
            is_done = set_item(keys, i, Py_NewRef(Py_None)) && set_item(values, i, Py_NewRef(Py_None));
            continue;
        }
        Py_ssize_t key_size = at - line.bytes, value_size = line.size - key_size - separator.size;
        is_done = set_item(keys, i, PyBytes_FromStringAndSize(line.bytes, key_size)) &&
                  set_item(values, i, PyBytes_FromStringAndSize(at + separator.size, value_size));
    }
    PyObject *result = is_done ? Py_BuildValue("OOn", keys, values, lacking) : NULL;
    Py_XDECREF(keys);
    Py_XDECREF(values);
    return result;
}

/* --- records --- */

static PyObject *pair_sizes(PyObject *Py_UNUSED(module), PyObject *const *arguments,
                            Py_ssize_t given) {
    if (!has_arguments(given, 3)) return NULL;
    int64_t overhead = PyLong_AsLongLong(arguments[2]);
    if (overhead == -1 && PyErr_Occurred()) return NULL;
    Py_ssize_t count = PyList_Size(arguments[0]);
    PyObject *sizes = count < 0 ? NULL : PyList_New(count);
    for (Py_ssize_t i = 0; sizes && i < count; i++) {
        Field value = {NULL, -1}, key = {NULL, -1};
        bool is_read = read_field(arguments[0], i, &value) &&
                       (arguments[1] == Py_None || read_field(arguments[1], i, &key));
        uint64_t size = (uint64_t)overhead + (uint64_t)length(&value) + (uint64_t)length(&key);
        if (!is_read || !set_item(sizes, i, PyLong_FromLongLong((int64_t)size))) Py_CLEAR(sizes);
    }
    return sizes;
}

typedef struct {
    Field value, key, headers;
    int64_t time_delta, size; /* The size is that of all that follows the record's length. */
} Record;

static inline uint64_t zigzag(int64_t number) {
    return (uint64_t)number << 1 ^ (number < 0 ? UINT64_MAX : 0);
}

static inline int varint_size(int64_t number) {
    int size = 1;
    for (uint64_t folded = zigzag(number); folded > 0x7F; folded >>= 7) size++;
    return size;
}

static inline char *write_varint(char *at, int64_t number) {
    uint64_t folded = zigzag(number);
    for (; folded > 0x7F; folded >>= 7) *at++ = (char)(folded | 0x80);
    *at++ = (char)folded;
    return at;
}

static inline char *write_bytes(char *at, const Field *field) {
    if (field->size > 0) memcpy(at, field->bytes, (size_t)field->size);
    return at + length(field);
}

static inline bool read_time(PyObject *times, Py_ssize_t index, int64_t *time) {
    PyObject *item = PyList_GetItem(times, index);
    if (!item) return false;
    if (!PyLong_Check(item)) { /* Converting another type would run its code. */
        PyErr_SetString(PyExc_TypeError, "a timestamp must be an int");
        return false;
    }
    *time = PyLong_AsLongLong(item);
    return *time != -1 || !PyErr_Occurred();
}

/* Fill in `records`. Return the size of their batch, or -1 after an error. */
static int64_t measure(PyObject *const *columns, Record *records, Py_ssize_t count) {
    int64_t time, base_time, total = HEADER_SIZE;
    if (!read_time(columns[3], 0, &base_time)) return -1;
    for (Py_ssize_t i = 0; i < count; i++) {
        Record *r = &records[i];
        if (!read_field(columns[0], i, &r->value) || !read_field(columns[1], i, &r->key) ||
            !read_field(columns[2], i, &r->headers) || !read_time(columns[3], i, &time)) {
            return -1;
        }
        r->time_delta = (int64_t)((uint64_t)time - (uint64_t)base_time);
        r->size = 1 + varint_size(r->time_delta) + varint_size(i) + varint_size(r->key.size) +
                  length(&r->key) + varint_size(r->value.size) + length(&r->value) +
                  length(&r->headers);
        total += varint_size(r->size) + r->size;
    }
    return total;
}

static void write_records(char *at, const Record *records, Py_ssize_t count) {
    memset(at, 0, HEADER_SIZE);
    at += HEADER_SIZE;
    for (Py_ssize_t i = 0; i < count; i++) {
        const Record *r = &records[i];
        at = write_varint(at, r->size);
        *at++ = 0; /* The attributes are unused. */
        at = write_varint(write_varint(at, r->time_delta), i);
        at = write_bytes(write_varint(at, r->key.size), &r->key);
        at = write_bytes(write_varint(at, r->value.size), &r->value);
        at = write_bytes(at, &r->headers);
    }
}

static PyObject *join_records(PyObject *Py_UNUSED(module), PyObject *const *arguments,
                              Py_ssize_t given) {
    Py_ssize_t count = has_arguments(given, 4) ? PyList_Size(arguments[0]) : -1;
    if (count < 0) return NULL;
    Record *records = PyMem_New(Record, (size_t)count);
    if (!records) return PyErr_NoMemory();
    int64_t size = measure(arguments, records, count);
    PyObject *batch = size < 0                ? NULL
                      : size > PY_SSIZE_T_MAX ? PyErr_NoMemory()
                                              : PyByteArray_FromStringAndSize(NULL, (Py_ssize_t)size);
    if (batch) write_records(PyByteArray_AsString(batch), records, count);
    PyMem_Free(records);
    return batch;
}

/* --- partitions --- */

static inline uint32_t little_endian(const uint8_t *bytes, Py_ssize_t size) {
    uint32_t number = 0;
    while (size--) number = number << 8 | bytes[size];
    return number;
}

static uint32_t murmur2(const uint8_t *bytes, Py_ssize_t size) {
    const uint32_t m = 0x5BD1E995;
    uint32_t h = 0x9747B28C ^ (uint32_t)size;
    for (; size >= 4; bytes += 4, size -= 4) {
        uint32_t k = little_endian(bytes, 4) * m;
        h = h * m ^ (k ^ k >> 24) * m;
    }
    if (size) h = (h ^ little_endian(bytes, size)) * m;
    h = (h ^ h >> 13) * m;
    return h ^ h >> 15;
}

static PyObject *murmur2_partitions(PyObject *Py_UNUSED(module), PyObject *const *arguments,
                                    Py_ssize_t given) {
    if (!has_arguments(given, 2)) return NULL;
    int64_t partitions = PyLong_AsLongLong(arguments[1]);
    if (partitions == -1 && PyErr_Occurred()) return NULL;
    if (partitions < 1) return PyErr_Format(PyExc_ValueError, "there must be a partition");
    Py_ssize_t count = PyList_Size(arguments[0]);
    PyObject *found = count < 0 ? NULL : PyList_New(count);
    for (Py_ssize_t i = 0; found && i < count; i++) {
        Field key;
        PyObject *chosen = NULL;
        if (read_field(arguments[0], i, &key)) {
            uint32_t hash = key.size < 0 ? 0 : murmur2((const uint8_t *)key.bytes, key.size);
            chosen = key.size < 0 ? Py_NewRef(Py_None)
                                  : PyLong_FromLongLong((hash & 0x7FFFFFFF) % partitions);
        }
        if (!set_item(found, i, chosen)) Py_CLEAR(found);
    }
    return found;
}

/* Append `index` to the list of `target` in `groups`. */
static bool add_to_group(PyObject *groups, PyObject *target, int64_t index) {
    PyObject *group = Py_XNewRef(PyDict_GetItemWithError(groups, target));
    bool is_there = group || (!PyErr_Occurred() && (group = PyList_New(0)) &&
                              PyDict_SetItem(groups, target, group) == 0);
    PyObject *number = is_there ? PyLong_FromLongLong(index) : NULL;
    bool is_added = number && PyList_Append(group, number) == 0;
    Py_XDECREF(number);
    Py_XDECREF(group);
    return is_added;
}

static PyObject *group_indexes(PyObject *Py_UNUSED(module), PyObject *const *arguments,
                               Py_ssize_t given) {
    if (!has_arguments(given, 2)) return NULL;
    int64_t first = PyLong_AsLongLong(arguments[1]);
    if (first == -1 && PyErr_Occurred()) return NULL;
    Py_ssize_t count = PyList_Size(arguments[0]);
    PyObject *groups = count < 0 ? NULL : PyDict_New();
    for (Py_ssize_t i = 0; groups && i < count; i++) {
        PyObject *target = Py_XNewRef(PyList_GetItem(arguments[0], i));
        int64_t index = (int64_t)((uint64_t)first + (uint64_t)i);
        if (!target || !add_to_group(groups, target, index)) Py_CLEAR(groups);
        Py_XDECREF(target);
    }
    return groups;
}

/* kernel.c adds these functions to the module. */
#define FUNCTION(name) {#name, (PyCFunction)(void (*)(void))name, METH_FASTCALL, NULL}
__attribute__((visibility("hidden"))) PyMethodDef producing_functions[] = {
    FUNCTION(cut_lines),          FUNCTION(pair_sizes),    FUNCTION(join_records),
    FUNCTION(murmur2_partitions), FUNCTION(group_indexes), {0}};
