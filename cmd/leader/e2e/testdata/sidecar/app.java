import java.util.Scanner;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * An application that embeds the client. serve_promises_linux_test.go lists its commands. It has no
 * shutdown hook of its own, so only the client's hook lets a step finish.
 */
class app {
    static final ScheduledExecutorService scheduler = Executors.newScheduledThreadPool(3);
    static boolean scheduled;
    static volatile Sidecar.Job<Exception> job = term -> {
        throw new IllegalArgumentException("the job failed");
    };

    static void work() {
        try {
            Sidecar.ifLeading(job);
        } catch (Exception error) {
            System.out.println("caught the job's error");
            job = Worker::step;
        }
    }

    static void start() {
        Sidecar.start();
        if (!scheduled) {
            scheduler.scheduleWithFixedDelay(app::work, 0, 10, TimeUnit.MILLISECONDS);
        }
        scheduled = true;
        System.out.println("started");
    }

    static void stop() {
        Thread.currentThread().interrupt(); // must not end the wait
        System.out.println("stop returned " + Sidecar.stop());
    }

    static void probe() {
        try {
            System.out.println("leading " + Sidecar.ifLeading(term -> {}));
        } catch (IllegalStateException error) {
            System.out.println("leading unknown");
        }
    }

    static void exit() {
        scheduler.scheduleWithFixedDelay(() -> {
            Sidecar.start();
            probe();
        }, 0, 50, TimeUnit.MILLISECONDS);
        System.exit(0);
    }

    public static void main(String[] args) {
        if (System.getenv("UNSTARTED") == null) {
            start();
        }
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            switch (input.nextLine()) {
                case "start" -> start();
                case "stop" -> scheduler.execute(app::stop);
                case "probe" -> probe();
                case "exit" -> exit();
                default -> throw new IllegalArgumentException("unknown command");
            }
        }
    }
}
