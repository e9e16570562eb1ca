using Trireme.Cel.Compiling;
using Trireme.Cel.Evaluation;
using Trireme.Cel.Functions;
using Trireme.Cel.Syntax;
using Trireme.Cel.Values;

namespace Trireme.Cel;

/// <summary>What expressions of the Common Expression Language can name.</summary>
/// <param name="Library">Functions and types.</param>
/// <param name="Variables">In the order in which an evaluation is given their values.</param>
public sealed record CelEnvironment(Library Library, params IReadOnlyList<(string Name, CelType Type)> Variables)
{
    private const int LongestLineShown = 16_384;

    /// <summary>The type of an object that may be made (<c>Name{field: 1}</c>), or null for a name that is none.</summary>
    public Func<string, CelType?>? Objects { get; init; }

    /// <summary>The dotted name in which names are looked for first.</summary>
    public string Container { get; init; } = "";

    /// <summary>Functions and macros that are taken for unknown, by the last part of their names.</summary>
    public IReadOnlyList<string> Absent { get; init; } = [];

    /// <summary>Whether <c>cel.bind</c> is available.</summary>
    public bool HasBindings { get; init; }

    /// <summary>False leaves wrong names and types to the evaluation.</summary>
    public bool IsChecked { get; init; } = true;

    /// <summary>Whether a word belongs to the language, and cannot be a name.</summary>
    public static bool IsReserved(string word) => Parser.Reserved.Contains(word);

    /// <summary>Compiles an expression; a wrong one gives a program with an <see cref="CelProgram.Error"/>.</summary>
    public CelProgram Compile(string source)
    {
        var (compiler, outer) = (new Compiler(this), Work.Begin());
        try
        {
            var expr = Parser.Parse(source, compiler.Errors);
            if (compiler.Errors.Count == 0 && compiler.Compile(expr) is var compiled && compiler.Errors.Count == 0)
            {
                return new CelProgram(compiled with { Type = compiler.Types.Resolve(compiled.Type, isFinal: true) }, compiler.Slots, compiler.Used, null);
            }
        }
        catch (CelException e)
        {
            compiler.Errors.Add(e);
        }
        catch (CostException)
        {
            // Told below, unless something was found to be wrong before.
        }
        finally
        {
            Work.End(outer);
        }

        var error = compiler.Errors.Count == 0
            ? "ERROR: <input>:1:1: expression is too complex"
            : string.Join('\n', compiler.Errors.OrderBy(e => e.Offset).Select(e => Locate(source, e)));
        return new CelProgram(new(new Constant(Value.Error("compilation failed: " + error)), CelType.Dyn, 0), compiler.Slots, [], error);
    }

    private static string Locate(string source, CelException error)
    {
        if (source.Length == 0)
        {
            return $"ERROR: <input>:1:0: {error.Message}";
        }

        var lines = source[..error.Offset].Split('\n');
        var (line, before) = (source.Split('\n')[lines.Length - 1], lines[^1].EnumerateRunes().ToList());
        var head = $"ERROR: <input>:{lines.Length}:{before.Count + 1}: {error.Message}";

        // Under what is not ASCII the marks are wide.
        var caret = error.Offset < source.Length && !char.IsAscii(source[error.Offset]) ? '\uff3e' : '^';
        return line.Length > LongestLineShown ? head : $"{head}\n | {line.Replace('\t', ' ')}\n | {string.Concat(before.Select(rune => rune.IsAscii ? '.' : '\uff0e'))}{caret}";
    }
}
