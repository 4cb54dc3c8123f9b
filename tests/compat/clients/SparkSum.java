import java.util.stream.IntStream;
import org.apache.spark.SparkConf;
import org.apache.spark.api.java.JavaSparkContext;

/** A Spark job that adds numbers on its executors. */
public class SparkSum {
    public static void main(String[] arguments) {
        try (var context = new JavaSparkContext(new SparkConf())) {
            System.out.println("sum: " + context.parallelize(IntStream.rangeClosed(1, 1000).boxed().toList(), 4).reduce(Integer::sum));
        }
    }
}
