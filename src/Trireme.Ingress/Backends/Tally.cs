namespace Trireme.Ingress.Backends;

/// <summary>Numbers of served and failed requests. They are fractions because old results fade.</summary>
internal readonly record struct Tally(double Served, double Failed)
{
    public double Total => Served + Failed;

    public double FailureRate => Total > 0 ? Failed / Total : 0;

    /// <summary>The log-likelihood of these results at their own failure rate.</summary>
    public double LogLikelihood => Term(Served) + Term(Failed);

    public static Tally operator +(Tally a, Tally b) => new(a.Served + b.Served, a.Failed + b.Failed);

    public static Tally operator -(Tally a, Tally b) => new(a.Served - b.Served, a.Failed - b.Failed);

    public static Tally operator *(Tally a, double factor) => new(a.Served * factor, a.Failed * factor);

    private double Term(double count) => count > 0 ? count * Math.Log(count / Total) : 0;
}
