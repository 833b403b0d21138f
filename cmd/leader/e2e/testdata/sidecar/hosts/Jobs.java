import jakarta.servlet.ServletContextEvent;
import jakarta.servlet.ServletContextListener;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** A web application that uses the client as the guide says. */
public class Jobs implements ServletContextListener {
    private final ScheduledExecutorService scheduler = Executors.newSingleThreadScheduledExecutor();

    @Override
    public void contextInitialized(ServletContextEvent event) {
        Sidecar.start();
        scheduler.scheduleWithFixedDelay(Jobs::work, 0, 100, TimeUnit.MILLISECONDS);
    }

    @Override
    public void contextDestroyed(ServletContextEvent event) {
        System.out.println("stopping");
        Sidecar.stop();
        scheduler.shutdownNow();
    }

    private static void work() {
        try {
            Sidecar.ifLeading(Worker::step);
        } catch (Exception error) {
            error.printStackTrace();
        }
    }
}
