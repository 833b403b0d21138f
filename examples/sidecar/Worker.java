public class Worker {
    /** Does one short step of the work. The term is a fencing token. */
    static void step(long term) throws Exception {
        System.out.println("working in term " + term);
        Thread.sleep(100);
        System.out.println("done in term " + term);
    }

    public static void main(String[] args) throws Exception {
        Sidecar.run(Worker::step);
    }
}
