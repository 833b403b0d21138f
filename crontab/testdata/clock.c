// This library is preloaded into Debian's cron to run it through months within seconds. Sleeping
// advances a simulated clock from $FROM to $UNTIL. When cron logs that it starts a command, the
// library prints the time and the command instead of running it.
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static time_t elapsed;

time_t time(time_t *result) {
	time_t now = atoll(getenv("FROM")) + elapsed;
	return result ? *result = now : now;
}

unsigned sleep(unsigned seconds) {
	while (wait(NULL) > 0 || errno == EINTR) {
	}
	if (seconds != 10) { // cron's pause between missed jobs would push some into the next minute
		elapsed += seconds;
	}
	if (time(NULL) >= atoll(getenv("UNTIL"))) {
		_exit(0);
	}
	return 0;
}

void __syslog_chk(int priority, int flag, const char *format, ...) {
	char message[1000];
	va_list args;
	va_start(args, format);
	vsnprintf(message, sizeof message, format, args);
	va_end(args);
	char *command = strstr(message, " CMD (");
	FILE *log = fopen(getenv("LOG"), "a");
	fprintf(log, "%lld %s\n", (long long)time(NULL), command ? command + 1 : message);
	fclose(log);
	if (command) {
		_exit(0);
	}
}
