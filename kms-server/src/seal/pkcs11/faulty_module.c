/* SoftHSM with faults, for tests. Files in the working directory control it: with `full` it opens
 * no session, with `slow` it hangs. It appends a letter for each call to `calls`. */
#include <dlfcn.h>
#include <stdio.h>
#include <unistd.h>

typedef unsigned long word;
typedef word (*function)(word, word, word, word, word);

/* Positions in CK_FUNCTION_LIST, and CKR_SESSION_COUNT. */
enum { OPEN_SESSION = 12, CLOSE_SESSION = 13, LOGIN = 18, FUNCTIONS = 68, SESSION_COUNT = 0xb1 };

static struct list { unsigned char version[2]; function at[FUNCTIONS]; } real, faulty;

static void note(char call) {
    FILE *calls = fopen("calls", "a");
    fputc(call, calls);
    fclose(calls);
}

static word open_session(word a, word b, word c, word d, word e) {
    if (access("full", F_OK) == 0) return SESSION_COUNT;
    note('(');
    while (access("slow", F_OK) == 0) usleep(1000);
    return real.at[OPEN_SESSION](a, b, c, d, e);
}

static word close_session(word a, word b, word c, word d, word e) {
    note(')');
    return real.at[CLOSE_SESSION](a, b, c, d, e);
}

static word login(word a, word b, word c, word d, word e) {
    note('L');
    return real.at[LOGIN](a, b, c, d, e);
}

word C_GetFunctionList(struct list **list) {
    word (*get)(struct list **) = dlsym(dlopen(SOFTHSM, RTLD_NOW), "C_GetFunctionList");
    get(list);
    faulty = real = **list;
    faulty.at[OPEN_SESSION] = open_session;
    faulty.at[CLOSE_SESSION] = close_session;
    faulty.at[LOGIN] = login;
    *list = &faulty;
    return 0;
}
