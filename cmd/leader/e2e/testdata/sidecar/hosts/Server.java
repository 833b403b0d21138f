import java.util.Scanner;
import org.apache.catalina.Context;
import org.apache.catalina.core.StandardHost;
import org.apache.catalina.startup.Tomcat;
import org.apache.tomcat.util.scan.StandardJarScanner;

/** Runs Tomcat in the directory of the first argument, with the web application in the second. */
public class Server {
    static void deploy(Tomcat tomcat, String directory) {
        Context application = tomcat.addWebapp("/jobs", directory);
        ((StandardJarScanner) application.getJarScanner()).setScanClassPath(false);
    }

    public static void main(String[] args) throws Exception {
        Tomcat tomcat = new Tomcat(); // without a connector, so it opens no port
        tomcat.setBaseDir(args[0]);
        tomcat.setAddDefaultWebXmlToWebapp(false);
        deploy(tomcat, args[1]);
        tomcat.start();
        StandardHost host = (StandardHost) tomcat.getHost();
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            switch (input.nextLine()) {
                case "reload" -> ((Context) host.findChild("/jobs")).reload();
                case "undeploy" -> host.removeChild(host.findChild("/jobs"));
                case "find leaks" -> System.out.println("leaks " + host.findReloadedContextMemoryLeaks().length);
                default -> throw new IllegalArgumentException("unknown command");
            }
        }
    }
}
