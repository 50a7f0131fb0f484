# Builds librdkafka's test runner in the folder `tests` of its source. `librdkafka_suite.py` sets the variables.
#
#     LIBRARY   the shared library of the same release
#     NUMBERS   the tests to compile

# What `configure` would find on Linux.
FEATURES = WITH_SOCKEM WITH_ZLIB WITH_ZSTD WITH_SNAPPY HAVE_STRNDUP HAVE_REGEX HAVE_RAND_R HAVE_STRCASESTR
CPPFLAGS = -O0 -w -I../src -I../src-cpp $(FEATURES:%=-D%=1)
COMPILE_INPUT = $(CC) $(CPPFLAGS) -c -o $@ -x c -

SOURCES = test.c testcpp.cpp rusage.c sockem.c sockem_ctrl.c ../src/rdlist.c
SOURCES += $(wildcard ../src/tinycthread*.c ../src-cpp/*.cpp $(NUMBERS:%=%-*.c*))
OBJECTS = $(addsuffix .o,$(basename $(SOURCES)))

test-runner: $(OBJECTS)
	$(CXX) -o $@ $^ $(LIBRARY) -Wl,-rpath,$(dir $(LIBRARY)) -pthread

$(OBJECTS): ../config.h

../config.h:
	touch $@

# Two changes to the runner: a test may be missing, and TESTS is a whole name, since several tests share a number.
test.o: test.c
	sed -e 's/extern int main_##NAME/__attribute__((weak)) &/' \
	    -e 's/!strstr(tests_to_run, testnum)/strcmp(tests_to_run, test->name)/' $< | $(COMPILE_INPUT)

# The proxy with which some tests delay their connections would listen on all interfaces.
sockem.o: sockem.c
	sed 's/if (bind(ls,/((struct sockaddr_in *)\&sin6)->sin_addr.s_addr = htonl(INADDR_LOOPBACK); &/' $< | $(COMPILE_INPUT)
