import java.util.Scanner;
import org.springframework.beans.BeansException;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.event.ContextRefreshedEvent;
import org.springframework.context.event.EventListener;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;

/** Opens and closes contexts of Reports.java in one JVM. It prints "finished" after each command. */
public class Contexts {
    public static class FailingBean {
        public FailingBean() {
            throw new IllegalStateException("the database refuses the login");
        }
    }

    public static class FailingListener {
        @EventListener
        public void onReady(ContextRefreshedEvent event) {
            // Debian's Spring 4.3 destroys its beans only after a BeansException.
            event.getApplicationContext().getBean("missing");
        }
    }

    /** Starts in the same phase as message listeners and Spring Boot's web server. */
    public static class Consumer implements SmartLifecycle {
        public void start() {
            Sidecar.ifLeading(term -> {});
        }

        public void stop() {}

        public void stop(Runnable done) {
            done.run();
        }

        public boolean isRunning() {
            return false;
        }

        public boolean isAutoStartup() {
            return true;
        }

        public int getPhase() {
            return 0;
        }
    }

    static ConfigurableApplicationContext open(Class<?> bean) {
        return new AnnotationConfigApplicationContext(Reports.class, bean, ScheduledAnnotationBeanPostProcessor.class);
    }

    /** Fails with an exception after which Spring 4.3 destroys nothing, and follows the guide's advice. */
    static void failAndClose() {
        try (var context = new AnnotationConfigApplicationContext()) {
            context.register(Reports.class);
            context.addApplicationListener(event -> {
                if (event instanceof ContextRefreshedEvent) {
                    throw new IllegalStateException("the seed data is missing");
                }
            });
            context.refresh();
        }
    }

    public static void main(String[] args) {
        ConfigurableApplicationContext context = null;
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            try {
                switch (input.nextLine()) {
                    case "open" -> context = open(Consumer.class);
                    case "open with a failing bean" -> open(FailingBean.class);
                    case "open with a failing listener" -> open(FailingListener.class);
                    case "fail and close" -> failAndClose();
                    case "open and close a child" -> {
                        var child = new GenericApplicationContext(context);
                        child.refresh();
                        child.close();
                    }
                    case "close" -> context.close();
                    default -> throw new IllegalArgumentException("unknown command");
                }
                System.out.println("finished normally");
            } catch (BeansException | IllegalStateException error) {
                System.out.println("finished with an error");
            }
        }
    }
}
