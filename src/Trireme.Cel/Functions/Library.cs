using Trireme.Cel.Syntax;
using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary>What a function does. Its arguments have the kinds that it has declared, and none is an error.</summary>
/// <exception cref="CelException">It has no result.</exception>
public delegate Value Body(ReadOnlySpan<Value> arguments);

/// <summary>A figure that follows from the sizes of a call's first two arguments: the real ones, or for an estimate the largest.</summary>
public delegate double Measure(double first, double second);

/// <summary>One form of a function.</summary>
internal sealed record Overload(bool IsMethod, CelType[] Parameters, CelType Result, Body Body, Measure? Cost, Measure? Size);

/// <summary>Functions and types. Thread-safe once nothing is added any more.</summary>
public sealed class Library
{
    private readonly Dictionary<string, List<Overload>> _functions = [];
    private readonly Dictionary<string, CelType> _types = CelType.Own.Values.ToDictionary(t => t.Name.Split('.')[^1].ToLowerInvariant());

    /// <summary>The language, and those of Kubernetes' libraries that know nothing of its API.</summary>
    /// <param name="ofSpecification">All extensions of the specification, and their newest behaviour, in place of what Kubernetes has chosen.</param>
    public Library(bool ofSpecification = false)
    {
        IsOfSpecification = ofSpecification;
        Operators.AddTo(this);
        Conversions.AddTo(this);
        Times.AddTo(this);
        Texts.AddTo(this);
        Lists.AddTo(this);
        Networks.AddTo(this);
        Versions.AddTo(this);
        if (ofSpecification)
        {
            FurtherExtensions.AddTo(this);
        }
    }

    /// <summary>The cost of reading the first argument once.</summary>
    public static Measure Reading { get; } = (size, _) => size * 0.1;

    internal bool IsOfSpecification { get; }

    /// <summary>Declares a type under the name that signatures use.</summary>
    public void Add(string name, CelType type) => _types[name] = type;

    /// <summary>Declares a function.</summary>
    /// <param name="signatures">Such as <c>size(list(A)): int | .size(list(A)): int</c>: with a dot it is a method of its first argument; single capitals stand for any type.</param>
    /// <param name="body">What it does.</param>
    /// <param name="cost">As cel-go and Kubernetes count it; null for 1.</param>
    /// <param name="size">Of its result; null where that is not known.</param>
    public void Add(string signatures, Body body, Measure? cost = null, Measure? size = null)
    {
        foreach (var signature in signatures.Split(" | "))
        {
            var (open, colon) = (signature.IndexOf('(', StringComparison.Ordinal), signature.LastIndexOf(':'));
            var name = signature[..open].TrimStart('.');
            _functions.TryAdd(name, []);
            _functions[name].Add(new(
                signature[0] == '.', [.. Parser.Parse("f" + signature[open..colon], []).Parts.Select(TypeOf)], TypeOf(Parser.Parse(signature[(colon + 1)..], [])), body, cost, size));
        }
    }

    /// <summary>Declares a function once for each of some types, which take the place of <c>#</c>.</summary>
    internal void AddEach(string types, string signatures, Body body, Measure? cost = null, Measure? size = null) =>
        Add(string.Join(" | ", types.Split(' ').Select(type => signatures.Replace("#", type, StringComparison.Ordinal))), body, cost, size);

    internal IReadOnlyList<Overload>? Find(string function) => _functions.GetValueOrDefault(function);

    internal bool HasType(string name) => _types.Values.Any(t => t.Name == name);

    private CelType TypeOf(Expr expr) => expr.Name is [_] or "dyn" ? new CelType(expr.Name, null) : _types[expr.Name].With((_, index) => TypeOf(expr.Parts[index]));
}
