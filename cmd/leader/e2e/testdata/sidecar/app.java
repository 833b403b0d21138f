import java.io.File;
import java.util.Scanner;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/**
 * An application that embeds the client. Two scheduled methods call ifLeading. It has no shutdown
 * hook of its own, so only the client's hook lets a step finish.
 */
class app {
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

    static void takeMessage() {
        Sidecar.ifLeading(term -> new File(System.getenv("WORK") + ".message").delete());
    }

    public static void main(String[] args) {
        Sidecar.start();
        var scheduler = Executors.newScheduledThreadPool(2);
        scheduler.scheduleWithFixedDelay(app::work, 0, 10, TimeUnit.MILLISECONDS);
        scheduler.scheduleWithFixedDelay(app::takeMessage, 0, 50, TimeUnit.MILLISECONDS);
        for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
            Thread.currentThread().interrupt(); // must not end the wait
            System.out.println("stop returned " + Sidecar.stop());
        }
    }
}
